import Inbox

extension Worker {
    func retryAll() {
        for work in services.operations.takeRetries(&services.timers, now: now) {
            switch work {
            case .returns(let queue):
                if queue.retry(isUrgent: router.groupReturns.isOverLimit) {
                    router.sendReturns(queue)
                } else {
                    services.retryLater(work)
                }
            case .leave(let membership): groupHandler.leaveWhenSettled(membership)
            case .handOverLeave(let step, let group): groupHandler.leave(group, for: step)
            case .handOverCheck(let ref, let attachment):
                services.withSession(ref) { connectionHandler.awaitHandOver(attachment, $0) }
            case .take(let lease): groupHandler.take(lease)
            case .finalCredit(let message):
                let isEarly = services.groupAcknowledgements.isClosing(message.connectionToken)
                if isEarly {
                    services.retryLater(work)
                } else {
                    groupHandler.sendGroupCredit(message)
                }
            case .transfer(let lease, let incarnation): groupHandler.transfer(lease, incarnation)
            case .refusedTransfers(let member, let pause) where pause > 0:
                services.retryLater(.refusedTransfers(member, pause: pause - 1))
            case .refusedTransfers(let member, _): groupHandler.transferRefused(member)
            case .acknowledge(let membership):
                services.groupAcknowledgements.mark(membership)
            case .subscription(let task, let positions):
                subscriptionHandler.retryBusyFilters(task, positions)
            case .intents(let message):
                subscriptionHandler.carryOut(IntentTask(message, isOwn: true))
            case .routeRemoval(let vacated): subscriptionHandler.removeRoute(vacated)
            case .departure(let task): router.depart(task)
            case .replacedWill(let task): router.queryReplacedWill(task)
            case .slice(let download): deliverer.resume(download)
            case .replay(let task): replayer.replayAgain(task)
            case .outboxPut(let ref, let serial, let pause):
                router.acknowledgeLater(serial, pause: pause, ref)
            case .outboxDone(let task): router.outboxFinished(task)
            case .nodeLeft: proposeNodeLeft()
            case .leaderCommand(let message): services.propose(message)
            case .storedChange(let change):
                admin.changeStored(
                    change.name, change.kind, change.ticket, deadline: change.deadline)
            }
        }
    }
}
