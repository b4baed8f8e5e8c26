import Base
import NodeSetup
import Policy

/// The method `postgres`. A client without a row is left to the next method. Any failure refuses
/// the client.
///
/// ```
///  loop: cache, queue ──> thread of a connection: queries ──> hashing thread ──> loop
/// ```
/// A correct password with a fast hash skips the hashing threads, whose queue is far shorter.
struct DatabaseAuthenticator: Authenticator {
    private typealias Lookups = Callback<DatabaseService>

    /// One login.
    private struct Attempt: Sendable {
        let request: AuthenticationRequest
        /// Not verified yet.
        let principal: Principal
        let query: Lookups.Query
        let completion: AuthenticationCompletion
    }

    private static let option = PostgresConfiguration.group

    private let service: DatabaseService
    private let lookups: Lookups
    private let identities: DatabaseIdentityRule
    /// See `CallbackLimits.loginWaits`.
    private let waitMax: [String: Duration]
    /// The hash of the last user that was found. Refusing an unknown user takes as long.
    private let decoy: Guarded<DatabaseHash?>
    private let passwords: PasswordAuthenticator
    /// The last method refuses an unknown user like a wrong password.
    private let isLast: Bool

    /// Returns `ExternalAccess.postgres`. Its authenticators share one queue and cache.
    static func factory(
        _ configuration: Configuration, _ service: DatabaseService,
        _ environment: ExternalAccessLoader.Environment
    ) throws(PolicyFileError) -> @Sendable (PasswordAuthenticator, Bool) -> any Authenticator {
        let options = service.options
        let limits = CallbackLimits(
            connections: options.connections, timeout: options.timeout, cacheTime: options.cacheTime
        )
        let lookups = Lookups(option, service, limits, environment)
        let identities = try DatabaseIdentityRule(configuration, service.queries[0])
        let waitMax = CallbackLimits.loginWaits(configuration, timeout: options.timeout)
        let decoy = Guarded<DatabaseHash?>(nil)
        return {
            Self(
                service: service, lookups: lookups, identities: identities, waitMax: waitMax,
                decoy: decoy, passwords: $0, isLast: $1)
        }
    }

    func authenticate(
        _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        do {
            guard request.method == nil, let principal = try identities.principal(request) else {
                return .notMine
            }
            guard let query = query(request, principal) else {
                return Self.refused(.badUserOrPassword("a value for the query has a zero byte"))
            }
            let attempt = Attempt(
                request: request, principal: principal, query: query, completion: completion)
            return lookups.ask(query) {
                if let result = result($0, attempt) { completion(result) }
            }.flatMap { result($0, attempt) }
        } catch {
            // No row could admit this client, but a later method may.
            return isLast ? Self.refused(error) : .notMine
        }
    }

    private func query(_ request: AuthenticationRequest, _ principal: Principal) -> Lookups.Query? {
        let address = request.peerAddress
        let body = service.body(password: request.password ?? []) { placeholder in
            switch placeholder {
            case .username: principal.user
            case .tenant: principal.tenant.text
            case .clientid: request.clientID
            case .peerhost: address
            case .listener: request.listener
            case .commonName: request.certificate?.commonName ?? ""
            }
        }
        guard let body else { return nil }
        let client = CallbackClient(
            tenant: principal.tenant, address: address, clientID: request.clientID)
        return Lookups.Query(
            body: body, client: client, cancellation: request.cancellation,
            waitMax: waitMax[request.listener])
    }

    private func result(_ outcome: Lookups.Outcome, _ attempt: Attempt) -> AuthenticationResult? {
        switch outcome {
        case .success(let response):
            return response.hash == nil && !isLast ? .notMine : verify(response, attempt)
        case .failure(let failure):
            let text = "the database login failed: \(failure)"
            return Self.refused(failure == .busy ? .serverBusy(text) : .unavailable(text))
        }
    }

    private func verify(_ response: DatabaseService.Response, _ attempt: Attempt)
        -> AuthenticationResult?
    {
        // A script with an unset variable stores the hash of nothing. A name alone is no login.
        guard let password = attempt.request.password, !password.isEmpty else {
            return Self.refused(.badUserOrPassword("the password is empty or absent"))
        }
        var principal = attempt.principal
        if let grant = response.grant {
            if let refusal = refusal(ofClientID: attempt.request.clientID) {
                return Self.refused(refusal)
            }
            principal.login?.method = .external(grant)
        }
        // The cache key covers the password.
        if response.isAllowing { return .accepted(principal) }
        if let hash = response.hash {
            decoy.withLock { $0 = hash }
            if hash.isFast, hash.verify(password) {
                return remember(.accepted(principal), response, attempt)
            }
        }
        let lookup = PasswordAuthenticator.Lookup(
            found: response.hash.map { ($0, principal) }, option: Self.option
        ) { [decoy] _ in decoy.withLock { $0 } }
        return passwords.verify(attempt.request, of: principal.user, lookup) {
            attempt.completion(remember($0, response, attempt))
        }.map { remember($0, response, attempt) }
    }

    /// `rulesQuery` may join the client ID into a topic or a rule, where `+` matches all others.
    private func refusal(ofClientID id: String) -> AuthenticationRefusal? {
        guard service.queries.map({ $0.uses(.clientid) }) == [false, true],
            id.unicodeScalars.contains(where: {
                $0.properties.isWhitespace || "+#/%$\"\\".unicodeScalars.contains($0)
            })
        else { return nil }
        return .badUserOrPassword(
            "rulesQuery uses the client ID, which has a character that is special in rules; verify "
                + "${clientid} in query too")
    }

    /// Keeps the rows of an accepted client for `cacheTime`, and returns the result.
    private func remember(
        _ result: AuthenticationResult, _ response: DatabaseService.Response, _ attempt: Attempt
    ) -> AuthenticationResult {
        guard case .accepted = result else { return result }
        var verified = response
        verified.isAllowing = true
        lookups.keep(verified, for: attempt.query, askedAt: response.askedAt)
        return result
    }

    private static func refused(_ refusal: AuthenticationRefusal) -> AuthenticationResult {
        .refused(refusal.naming(option: refusal.option ?? option))
    }
}
