import Base
import NodeSetup
import Policy
import Synchronization

/// The method `jwt`: the password, the user name or the Authentication Data is a JSON Web Token.
///
/// A loop only looks at the token's shape. Parsing and verification run in a background task.
final class TokenAuthenticator: Authenticator {
    /// The maximum number of tokens that are being verified. Further clients get Server busy.
    static let pendingMax = 16_384

    private let options: JWTConfiguration
    private let rule: TenantRule
    /// Whether a later method can check a password that is not a token.
    private let passesPasswordsOn: Bool
    /// The same for each listener that has its own methods.
    private let passesPasswordsOnAt: [String: Bool]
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
        func passesOn(_ options: Configuration.Authentication) -> Bool {
            options.order.drop { $0 != .jwt }.contains { $0 != .jwt && $0 != .anonymous }
        }
        passesPasswordsOn = passesOn(configuration.authentication)
        passesPasswordsOnAt = configuration.listenerAuthentication.mapValues(passesOn)
        self.keys = keys
        self.keySet = keySet
        wallTime = environment.wallTime
    }

    var methods: [String] { options.methods.map(\.text) }

    func authenticate(
        _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        if let method = request.method, !options.methods.contains(ExactName(method)) {
            return .notMine
        }
        let (place, candidates) = candidates(request)
        guard let token = candidates.first(where: TokenHeader.resemblesToken) else {
            let hasPassword = request.password?.isEmpty == false
            let passesOn = passesPasswordsOnAt[request.listener] ?? passesPasswordsOn
            if request.method == nil, passesOn || !hasPassword { return .notMine }
            return Self.refused(
                .badUserOrPassword("the \(place) is not a JWT").naming(
                    option: "authentication.jwt.from"))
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

    /// The fields that may hold the token, and their name for the log.
    private func candidates(_ request: AuthenticationRequest) -> (place: String, values: [[UInt8]])
    {
        let (password, username) = (request.password ?? [], Array((request.username ?? "").utf8))
        let fields: (place: String, values: [[UInt8]]) =
            switch options.from {
            case .password: ("password", [password])
            case .username: ("user name", [username])
            case .either: ("password or user name", [password, username])
            }
        guard request.method != nil else { return fields }
        return ("Authentication Data", request.data.isEmpty ? fields.values : [request.data])
    }

    private func result(
        _ token: [UInt8], _ request: AuthenticationRequest
    ) async -> AuthenticationResult {
        do throws(AuthenticationRefusal) {
            let source = try await signer(of: token).source
            return .accepted(try principal(of: TokenClaims(verified: token), source, request))
        } catch {
            return Self.refused(error)
        }
    }

    /// A refusal names the token's owner, for which the valid signature vouches.
    private func principal(
        of claims: TokenClaims, _ source: UInt64, _ request: AuthenticationRequest
    ) throws(AuthenticationRefusal) -> Principal {
        let (now, subject) = (wallTime(), "the token")
        do throws(AuthenticationRefusal) {
            return try claims.identity(options, now: now)
                .principal(source: source, subject: subject, request, rule, now: now)
        } catch {
            var refusal = error
            refusal.principal = try? claims.owner(options)?
                .principal(source: source, subject: subject, request, rule, now: now)
            throw refusal
        }
    }

    private func signer(of token: [UInt8]) async throws(AuthenticationRefusal) -> TokenKey {
        let header = try TokenHeader.parse(token)
        let known = keys.filter { $0.fits(header) } + (keySet?.fitting(header) ?? [])
        for key in known where key.verifies(token, header) { return key }
        // An issuer may replace a key without a key ID, or under the same one.
        let isAsymmetric = ["RS", "PS", "ES", "Ed"].contains(where: header.alg.hasPrefix)
        let fetched =
            isAsymmetric ? try await keySet?.fetchKeys(for: header, except: known) ?? [] : []
        for key in fetched where key.verifies(token, header) { return key }
        throw .badUserOrPassword(
            known.isEmpty && fetched.isEmpty
                ? "no key fits the token's \(header.summary)"
                : "the token's signature is wrong")
    }

    private static func refused(_ refusal: AuthenticationRefusal) -> AuthenticationResult {
        .refused(refusal.naming(option: refusal.option ?? "authentication.jwt"))
    }
}
