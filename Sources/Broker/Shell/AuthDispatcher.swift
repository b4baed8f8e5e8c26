import Base
import EventLoops
import Policy

/// Who decides about clients, and where their late answers wait for the loop that asked.
///
/// Shared by all loops. Answers come from any thread; the loop is woken and takes them at the end
/// of its turn. Bounded by the connections that authenticate at once, and by the questions that a
/// worker has open (`WorkerLimits.pendingAuthorizationsMax`).
final class AuthDispatcher: Sendable {
    private let authenticator: any Authenticator
    private let authoriser: (any Authoriser)?
    /// Asked in every turn.
    private let hasAuthoriser: Bool
    let results: CompletionQueue<AuthenticationResult>
    let verdicts: CompletionQueue<AccessVerdict>

    /// Without an authoriser everything is allowed.
    init(authenticator: any Authenticator, authoriser: (any Authoriser)?, workers: Int) {
        self.authenticator = authenticator
        self.authoriser = authoriser
        hasAuthoriser = authoriser != nil
        results = CompletionQueue(loops: workers)
        verdicts = CompletionQueue(loops: workers)
    }

    /// The loops' handles, once they run.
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

    var authoriserEpoch: UInt64 { hasAuthoriser ? authoriser?.epoch ?? 0 : 0 }
}
