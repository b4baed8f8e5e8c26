import Base
import Policy

/// An authoriser that is queried for every action and responds according to a script: immediately,
/// when the test calls `response`, or never.
final class ScriptedAuthoriser: Authoriser {
    enum Response: Sendable {
        case now(AccessVerdict)
        case later(AccessVerdict)
        case never
    }

    private struct State: Sendable {
        var epoch: UInt64 = 1
        var script: @Sendable (AccessAction) -> Response
        var asked: [AccessAction] = []
        var waiting: [@Sendable () -> Void] = []
    }

    static let free = AccessVerdict.allowed(needsDeliveryCheck: false)
    static let no = AccessVerdict.denied(reason: "the script")
    static let failed = AccessVerdict.failed(reason: "the script")

    private let state: Guarded<State>

    init(_ script: @escaping @Sendable (AccessAction) -> Response) {
        state = Guarded(State(script: script))
    }

    var epoch: UInt64 { state.withLock { $0.epoch } }

    /// Replaces the script and advances the epoch, so that connected sessions are re-authorized.
    func change(_ script: @escaping @Sendable (AccessAction) -> Response) {
        state.withLock {
            $0.script = script
            $0.epoch += 1
        }
    }

    func permissions(for client: ClientIdentity) -> Permissions { .ask }

    func judge(
        _ action: AccessAction, of client: ClientIdentity,
        _ completion: @escaping AccessCompletion
    ) -> AccessVerdict? {
        state.withLock { state in
            state.asked.append(action)
            switch state.script(action) {
            case .now(let verdict): return verdict
            case .never: return nil
            case .later(let verdict):
                state.waiting.append { completion(verdict) }
                return nil
            }
        }
    }

    /// The actions that have been queried so far.
    var asked: [AccessAction] { state.withLock { $0.asked } }

    var waitingCount: Int { state.withLock { $0.waiting.count } }

    /// Completes the pending responses, in reverse order if `backwards` is set.
    func respond(backwards: Bool = false) {
        let waiting = state.withLock { state in
            defer { state.waiting = [] }
            return state.waiting
        }
        for completion in backwards ? waiting.reversed() : waiting { completion() }
    }
}
