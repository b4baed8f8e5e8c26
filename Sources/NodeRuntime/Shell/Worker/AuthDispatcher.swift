import Base
import EventLoops
import NodeSetup
import Policy

/// Dispatches authentication and authorization requests, and queues asynchronous results for the
/// loop that made the request.
///
/// Shared by all loops. Results may arrive on any thread; the loop is then woken and takes them at
/// the end of its turn. Bounded by the number of connections that authenticate concurrently, and by
/// each worker's pending authorizations (`WorkerLimits.pendingAuthorizationsMax`).
final class AuthDispatcher: Sendable {
    private let authenticator: any Authenticator
    private let authoriser: (any Authoriser)?
    /// `authoriser`, if it is the built-in one. Its epoch is read in every turn, and a call through
    /// the protocol would copy the existential each time.
    private let builtIn: AccessControl?
    /// Whether `authoriser` is set. Testing that optional would copy it too.
    private let hasAuthoriser: Bool
    let results: CompletionQueue<AuthenticationResult>
    let verdicts: CompletionQueue<AccessVerdict>

    /// Without an authorizer, everything is allowed.
    init(authenticator: any Authenticator, authoriser: (any Authoriser)?, workers: Int) {
        self.authenticator = authenticator
        self.authoriser = authoriser
        builtIn = authoriser as? AccessControl
        hasAuthoriser = authoriser != nil
        results = CompletionQueue(loops: workers)
        verdicts = CompletionQueue(loops: workers)
    }

    /// Sets the loops' handles, once the loops are running.
    func connect(_ loops: [LoopHandle]) {
        results.connect(loops)
        verdicts.connect(loops)
    }

    func authenticate(
        _ request: AuthenticationRequest, worker: WorkerIndex, token: UInt64
    ) -> AuthenticationResult? {
        let results = results
        return authenticator.authenticate(request) { result in
            results.put(result, worker: worker, token: token)
        }
    }

    func continueAuthentication(
        _ exchange: any AuthenticationExchange, _ data: [UInt8], worker: WorkerIndex,
        token: UInt64
    ) -> AuthenticationResult? {
        let results = results
        return exchange.receive(data) { result in
            results.put(result, worker: worker, token: token)
        }
    }

    func permissions(for client: ClientIdentity) -> Permissions {
        authoriser?.permissions(for: client) ?? .everything
    }

    func authorize(
        _ action: AccessAction, of client: ClientIdentity, worker: WorkerIndex, token: UInt64
    ) -> AccessVerdict? {
        guard let authoriser else { return .allowed(needsDeliveryCheck: false) }
        let verdicts = verdicts
        return authoriser.judge(action, of: client) { verdict in
            verdicts.put(verdict, worker: worker, token: token)
        }
    }

    var authoriserEpoch: UInt64 {
        guard hasAuthoriser else { return 0 }
        return builtIn?.epoch ?? authoriser?.epoch ?? 0
    }

    func restrictedTenants(since epoch: UInt64) -> [TenantName]? {
        (authoriser as? any TenantScopedAuthoriser)?.restrictedTenants(since: epoch)
    }

    func restrictedNames(since epoch: UInt64) -> [RestrictedName]? {
        (authoriser as? any TenantScopedAuthoriser)?.restrictedNames(since: epoch)
    }
}
