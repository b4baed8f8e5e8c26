import Dist
import Inbox

/// Work that a range rejected or was not ready for, and that is retried after a short delay.
enum RetriedWork {
    case rare(() -> Void)
    // Shared groups.
    case returns(GroupReturnQueue)
    case leave(GroupMembership)
    indirect case handOverLeave(HandOverStep, group: [UInt8])
    indirect case handOverCheck(SessionRef, AttachResult)
    case take(GroupLease)
    case finalCredit(GroupCreditMessage)
    case transfer(GroupLease, UInt64)
    /// At most one per member. Runs after `pause` retry intervals.
    case refusedTransfers(SessionRef, pause: Int)
    case acknowledge(GroupMembership)
    /// Filters of a persistent session that another request is changing.
    case subscription(SubscribeTask, [Int])
    /// Like `subscription`, for an admin request.
    case storedChange(AdminStoredChange)
    case intents(IntentReadyMessage)
    case routeRemoval(FilterTable.Vacated)
    case departure(DepartureTask)
    case replacedWill(RetainTask)
    /// A retained-message replay whose range did not respond.
    case replay(ReplayTask)
    case slice(Download)
    /// A publish into a congested outbox. It is acknowledged after `pause` retry intervals.
    case outboxPut(SessionRef, serial: UInt32, pause: Int)
    /// Reports to the outbox's range that a message has been fanned out.
    case outboxDone(OutboxTask)
    /// A queue stalls until this command is committed.
    case leaderCommand(LeaderCommandMessage)
    /// Records in the node registry that other nodes have taken over this node's votes.
    case nodeLeft
}
