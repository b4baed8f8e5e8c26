import Base
import Policy

/// Actions of one client that were passed to the authorizer together, and their verdicts so far.
final class PendingAuthorization {
    /// The step that waits for the verdicts.
    enum Purpose {
        /// The CONNECT is accepted or refused.
        case connect
        /// The packet at the head of the connection's input is handled again with the verdicts.
        case packet
        /// A live session is checked again after the rules have changed. Its input is not paused.
        case standing
    }

    enum Waiter {
        case session(SessionRef, Purpose)
        /// A delayed message that is due.
        case delayed(DueCheck)
        /// The review of a resumed session's subscriptions.
        case review(([AccessVerdict]) -> Void)
    }

    let waiter: Waiter
    let actions: [AccessAction]
    /// One entry per action; nil until its verdict arrives.
    var verdicts: [AccessVerdict?]
    /// The number of verdicts that have not arrived.
    var waiting = 0
    var timer = TimerID.none

    init(_ waiter: Waiter, _ actions: [AccessAction]) {
        self.waiter = waiter
        self.actions = actions
        verdicts = Array(repeating: nil, count: actions.count)
    }

    /// One verdict per action. A missing one counts as failed.
    var finalVerdicts: [AccessVerdict] { verdicts.map { $0 ?? .failed(reason: "no response") } }

    func failRemaining(_ reason: String) {
        verdicts = verdicts.map { $0 ?? .failed(reason: reason) }
        waiting = 0
    }
}
