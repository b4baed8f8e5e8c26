import Base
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
    fileprivate var isPromised: Bool {
        if case .returns = self { return true }
        if case .nodeLeft = self { return true }
        if case .leaderCommand = self { return true }
        if case .refusedTransfers = self { return true }
        return false
    }
}

extension Worker {
    func retryLater(_ work: RetriedWork) { _ = isRetried(work) }

    /// Whether it is tried again: if as much waits as may, it is forgotten.
    func isRetried(_ work: RetriedWork) -> Bool {
        guard retries.count < WorkerLimits.retriesMax || work.isPromised else {
            metrics.retriesLost &+= 1
            return false
        }
        if retries.isEmpty {
            _ = timers.schedule(
                at: now + WorkerLimits.retryAfter, token: 0, kind: TimerKind.retry.rawValue)
        }
        retries.append(work)
        return true
    }

    func retryAll() {
        let due = retries
        retries = []
        for work in due {
            switch work {
            case .returns(let queue):
                if queue.retry(isUrgent: groupReturnBytes > groupReturnBytesMax) {
                    sendReturns(queue)
                } else {
                    retryLater(work)
                }
            case .leave(let membership): leaveWhenSettled(membership)
            case .take(let lease): take(lease)
            case .farewell(let message): sendGroupCredit(message)
            case .transfer(let lease, let incarnation): transfer(lease, incarnation)
            case .refusedTransfers(let member, let pause) where pause > 0:
                retryLater(.refusedTransfers(member, pause: pause - 1))
            case .refusedTransfers(let member, _): transferRefused(member)
            case .acknowledge(let membership):
                guard !membership.isMarked else { continue }
                membership.isMarked = true
                groupAcknowledging.append(membership)
            case .subscription(let task, let positions): changeAgain(task, positions)
            case .intents(let message): carryOut(IntentTask(message, isOwn: true))
            case .routeRemoval(let vacated): removeRoute(vacated)
            case .departure(let task): depart(task)
            case .replay(let task): replayAgain(task)
            case .outboxPut(let ref, let serial, let pause):
                respondLater(serial, pause: pause, ref)
            case .outboxDone(let task): outboxFinished(task)
            case .nodeLeft: tellNodeLeft()
            case .leaderCommand(let message): propose(message)
            case .storedChange(let change):
                changeStored(change.name, change.kind, change.ticket, deadline: change.deadline)
            }
        }
    }
}
