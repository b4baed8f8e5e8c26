import Base
import Dist
import Inbox

extension Worker {
    func retryLater(_ work: RetriedWork) { _ = isRetried(work) }

    /// Schedules a retry and returns true. If `retriesMax` retries are already pending, drops work
    /// that is not `mustNotBeDropped` and returns false.
    func isRetried(_ work: RetriedWork) -> Bool {
        if operations.retryLater(work, &timers, now: now) { return true }
        metrics.retriesLost &+= 1
        return false
    }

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
