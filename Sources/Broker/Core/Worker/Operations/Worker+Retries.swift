import Base
import Dist
import Inbox

extension Worker {
    /// Schedules a retry that is never dropped, because it completes something that was promised:
    /// a will, a lease, a group leave or a stored change. That state bounds the number of such
    /// retries, so they may exceed `retriesMax`.
    func retryLater(_ work: RetriedWork) { operations.retryLater(work, &timers, now: now) }

    /// Schedules a retry of work that can fail instead. Returns false if the queue is full.
    func isRetried(_ work: RetriedWork) -> Bool {
        guard hasRoomForRetry else { return false }
        retryLater(work)
        return true
    }

    package var hasRoomForRetry: Bool { operations.hasRoomForRetry }

    func retryAll() {
        for work in operations.takeRetries(&timers, now: now) {
            switch work {
            case .returns(let queue):
                if queue.retry(isUrgent: groupReturns.isOverLimit) {
                    sendReturns(queue)
                } else {
                    retryLater(work)
                }
            case .leave(let membership): leaveWhenSettled(membership)
            case .handOverLeave(let step, let group): leave(group, for: step)
            case .handOverCheck(let ref, let attachment):
                withSession(ref) { awaitHandOver(attachment, $0) }
            case .take(let lease): take(lease)
            case .finalCredit(let message):
                let isEarly = groupAcknowledgements.isClosing(message.connectionToken)
                if isEarly { retryLater(work) } else { sendGroupCredit(message) }
            case .transfer(let lease, let incarnation): transfer(lease, incarnation)
            case .refusedTransfers(let member, let pause) where pause > 0:
                retryLater(.refusedTransfers(member, pause: pause - 1))
            case .refusedTransfers(let member, _): transferRefused(member)
            case .acknowledge(let membership):
                groupAcknowledgements.mark(membership)
            case .subscription(let task, let positions): retryBusyFilters(task, positions)
            case .intents(let message): carryOut(IntentTask(message, isOwn: true))
            case .routeRemoval(let vacated): removeRoute(vacated)
            case .departure(let task): depart(task)
            case .replacedWill(let task): queryReplacedWill(task)
            case .slice(let download): resume(download)
            case .replay(let task): replayAgain(task)
            case .outboxPut(let ref, let serial, let pause):
                acknowledgeLater(serial, pause: pause, ref)
            case .outboxDone(let task): outboxFinished(task)
            case .nodeLeft: proposeNodeLeft()
            case .leaderCommand(let message): propose(message)
            case .storedChange(let change):
                admin.changeStored(
                    change.name, change.kind, change.ticket, deadline: change.deadline)
            }
        }
    }
}
