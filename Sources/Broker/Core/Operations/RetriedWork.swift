import Dist
import Inbox

/// What a range did not take, or was not ready for: tried again a little later.
enum RetriedWork {
    // Of shared groups.
    case returns(GroupReturnQueue)
    case leave(GroupMembership)
    case take(GroupLease)
    case farewell(GroupCreditMessage)
    case transfer(GroupLease, UInt64)
    /// Once for a member, after as many retries as `pause` says.
    case refusedTransfers(SessionRef, pause: Int)
    case acknowledge(GroupMembership)
    /// Filters of a stored session that somebody else is changing.
    case subscription(SubscribeTask, [Int])
    /// The same for the query door.
    case storedChange(AdminStoredChange)
    case intents(IntentReadyMessage)
    case routeRemoval(FilterTable.Vacated)
    case departure(DepartureTask)
    /// Retained messages of a range that did not answer.
    case replay(ReplayTask)
    /// Publishes of a crowded outbox, answered after as many retries as `pause` says.
    case outboxPut(SessionRef, serial: UInt32, pause: Int)
    /// Its range is to know that a message of an outbox is fanned out.
    case outboxDone(OutboxTask)
    /// A queue stalls until this command is committed.
    case leaderCommand(LeaderCommandMessage)
    /// The roster is to say that others have this node's votes.
    case nodeLeft

    /// Whether it is tried again however much waits: publishers were told that it is safe, or the
    /// node would never end.
    var isPromised: Bool {
        if case .returns = self { return true }
        if case .nodeLeft = self { return true }
        if case .leaderCommand = self { return true }
        if case .refusedTransfers = self { return true }
        return false
    }
}
