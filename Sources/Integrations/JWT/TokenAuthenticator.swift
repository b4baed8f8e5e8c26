import Base
import Policy
import Synchronization

/// The method `jwt`: the password is a signed JSON Web Token, and the user name is ignored.
///
/// A loop only looks at the password's shape. Parsing and verification run in a background task.
final class TokenAuthenticator: Authenticator {
    /// The maximum number of tokens that are being verified. Further clients get Server busy.
    static let pendingMax = 16_384

    private let options: JWTConfiguration
    private let rule: TenantRule
    /// Whether a later method can check a password that is not a token.
    private let passesPasswordsOn: Bool
    private let keys: [TokenKey]
    private let keySet: RemoteKeySet?
    private let wallTime: @Sendable () -> WallTime
    private let pending = Atomic(0)

    init(
        _ configuration: Configuration, _ keys: [TokenKey], _ keySet: RemoteKeySet?,
        _ environment: ExternalAccessLoader.Environment
    ) {
        options = configuration.authentication.jwt
        rule = configuration.tenancy.rule
        passesPasswordsOn = configuration.authentication.order.drop { $0 != .jwt }
            .contains { $0 != .jwt && $0 != .anonymous }
        self.keys = keys
        self.keySet = keySet
        wallTime = environment.wallTime
    }

    func authenticate(
        _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        guard request.method == nil, let token = request.password, !token.isEmpty else {
            return .notMine
        }
        guard TokenHeader.resemblesToken(token) else {
            return passesPasswordsOn
                ? .notMine : Self.refused(.badUserOrPassword("the password is not a JWT"))
        }
        guard pending.add(1, ordering: .relaxed).newValue <= Self.pendingMax else {
            pending.subtract(1, ordering: .relaxed)
            return Self.refused(.serverBusy("too many tokens are being verified"))
        }
        BackgroundTasks.start { [self] in
            let result = await result(token, request)
            pending.subtract(1, ordering: .relaxed)
            completion(result)
        }
        return nil
    }

    private func result(
        _ token: [UInt8], _ request: AuthenticationRequest
    ) async -> AuthenticationResult {
        do throws(AuthenticationRefusal) {
            let (claims, source) = try await verify(token)
            let now = wallTime()
            return .accepted(
                try claims.identity(options, now: now)
                    .principal(source: source, subject: "the token", request, rule, now: now))
        } catch {
            return Self.refused(error)
        }
    }

    private func verify(
        _ token: [UInt8]
    ) async throws(AuthenticationRefusal) -> (TokenClaims, source: UInt64) {
        let header = try TokenHeader.parse(token)
        let local = keys.filter { $0.fits(header) }
        for key in local {
            if let claims = await key.verify(token, header) { return (claims, key.source) }
        }
        let isAsymmetric = ["RS", "PS", "ES", "Ed"].contains(where: header.alg.hasPrefix)
        let remote = isAsymmetric ? try await keySet?.keys(for: header) ?? [] : []
        for key in remote {
            if let claims = await key.verify(token, header) { return (claims, key.source) }
        }
        throw .badUserOrPassword(
            local.isEmpty && remote.isEmpty
                ? "no key fits the token's \(header.summary)"
                : "the token's signature is wrong, or its claims are not a JSON object")
    }

    private static func refused(_ refusal: AuthenticationRefusal) -> AuthenticationResult {
        .refused(refusal.naming(option: refusal.option ?? "authentication.jwt"))
    }
}
