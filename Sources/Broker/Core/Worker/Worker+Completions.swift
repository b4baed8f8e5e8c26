import Base
import Inbox
import KV

/// Passes the responses of ranges, and the retries that are due, to the layers that wait for them.
extension Worker {
    /// Handles the responses that have arrived in this turn.
    func drainCompletions() {
        while !completions.isEmpty {
            // Handling a response never adds to this list. New completions appear only in the range
            // client's next call.
            completions.forEach { completion, result in
                complete(services.operations.take(for: completion), completion, result)
            }
            completions.removeAll()
        }
        // Their publishers must be stopped before they are read again.
        if !services.operations.refusedInserts.isEmpty { router.failRefusedInserts() }
    }

    private func complete(_ operation: Operation, _ completion: Completion, _ result: RawSpan) {
        let isDone = completion.status == .done
        switch operation {
        case .rare(let handle): handle(completion, result)
        case .match(let batch): router.handleMatchResponse(batch, completion, result)
        case .insert(let task): router.handleInsertResponse(task, completion.status, result)
        case .acknowledge(let ref, let received, let finished):
            let statuses = isDone ? BatchResult.decode(result.array) : nil
            services.withSession(ref) { deliverer.acknowledged(received, finished, statuses, $0) }
        case .outboxPut(let ref, let serial):
            services.withSession(ref) {
                router.outboxPutDone(serial, isDone ? .decode(result.array) : nil, $0)
            }
        case .pubrel(let ref, let packetID):
            services.withSession(ref) { router.released(packetID, isDone: isDone, $0) }
        case .outboxOutcome(let ref, let serial):
            services.withSession(ref) {
                router.handleOutcomeResponse(serial, .decode(response: result.array), $0)
            }
        case .earlierWill(let ref):
            services.withSession(ref) {
                router.handleEarlierWill(.decode(response: result.array), $0)
            }
        case .queueProgress(let delays):
            router.handleProgressResponse(delays, .decode(result.array))
        case .groupProgress(let diversion):
            router.handleDiversionResponse(diversion, result.array)
        case .ownQueueProgress(let ref):
            services.withSession(ref) { router.handleOwnQueueResponse(.decode(result.array), $0) }
        case .isolation(let query):
            router.handleIsolationResponse(query, isDone ? result.array : nil)
        case .sourceSurvey: router.survey.receive(isDone ? result.array : [])
        case .leaderCommand(let message):
            if !isDone { services.retryLater(.leaderCommand(message)) }
        case .resumedRelease(let ref):
            if !isDone { services.withSession(ref) { router.resumedReleaseFailed($0) } }
        case .slice(let download): deliverer.sliceRead(download, isDone ? result.array : [])
        case .retain(let task): router.retainDone(task, completion.status, result)
        case .retainedCheck(let check): deliverer.retainedChecked(check, result, isDone: isDone)
        case .departure(let task): router.departed(task, isDone: isDone)
        case .groupLeave(let membership): groupHandler.groupLeft(membership, isDone: isDone)
        case .handOverLeave(let step, let group):
            groupHandler.left(group, for: step, isDone ? result.array : nil)
        case .groupTake(let lease):
            groupHandler.taken(lease, BatchResult.decode(result.array), isDone: isDone)
        case .groupAcknowledge(let membership, let entries):
            groupHandler.groupAcknowledged(membership, entries, isDone: isDone)
        case .outboxDone(let task): router.outboxDoneCompleted(task, completion.status)
        case .delay(let command, let tenant, let origin, let charge):
            let status = InboxResult.status(of: result.array)
            router.delayStored(command, tenant, origin, charge, completion.status, status)
        case .detach, .limits, .responseIgnored: break
        case .claim, .attach, .storedSubscription, .resubscribe, .route, .intentRoute,
            .retainedMatch, .stream, .flappingBan, .admin, .nodeRegistry, .groupJoin,
            .handOverCheck, .sessionSubscriptions, .intentsCompleted, .routeRemoval:
            completeControl(operation, completion, result)
        }
    }

    /// Passes on the responses for connections, subscriptions and the node.
    private func completeControl(
        _ operation: Operation, _ completion: Completion, _ result: RawSpan
    ) {
        let isDone = completion.status == .done
        switch operation {
        case .claim(let ref, let name, var charge):
            connectionHandler.release(&charge)
            connectionHandler.handleClaimResponse(
                ref, name, isDone ? ClaimResponse.decode(result.array) : nil)
        case .attach(let ref, var charge):
            connectionHandler.release(&charge)
            services.withSession(ref) {
                connectionHandler.handleAttachResponse(completion, result.array, $0)
            }
        case .storedSubscription(let task, let positions, let tenant):
            subscriptionHandler.storedSubscriptionDone(
                task, positions, tenant, isDone ? .decode(result.array) : nil)
        case .resubscribe(let task, let positions, let tenant):
            subscriptionHandler.resubscribeDone(
                task, positions, tenant, isDone ? .decode(result.array) : nil)
        case .route(let task, let entry):
            subscriptionHandler.routeDone(task, entry, isDone ? result.array : nil)
        case .intentRoute(let task): subscriptionHandler.intentRouteDone(task, isDone: isDone)
        case .retainedMatch(let task): replayer.retainedPage(task, completion, result)
        case .stream(let operation):
            subscriptionHandler.streams?.complete(operation, isDone ? result.array : [])
        case .flappingBan(let report):
            if isDone { connectionHandler.flapping.banProposed(report, result) }
        case .admin(let task): admin.rangeResponded(task, completion, result)
        case .nodeRegistry(let task): nodeRegistryResponded(task, completion, result)
        case .groupJoin(let task, let entry):
            subscriptionHandler.joined(
                task, entry, isDone ? InboxResult.status(of: result.array) : nil)
        case .handOverCheck(let ref, let attachment):
            services.withSession(ref) {
                connectionHandler.handOverChecked(attachment, result.array, $0)
            }
        case .sessionSubscriptions(let ref, let skip):
            if isDone { connectionHandler.subscriptionsReceived(ref, skip: skip, result) }
        case .intentsCompleted(let task): services.intentsCompleted(task, isDone: isDone)
        case .routeRemoval(let vacated, var charge):
            services.subscribing.release(&charge)
            if !isDone { subscriptionHandler.removeRouteLater(vacated) }
        case .match, .insert, .acknowledge, .outboxPut, .pubrel, .outboxOutcome, .earlierWill,
            .queueProgress, .groupProgress, .ownQueueProgress, .isolation, .sourceSurvey,
            .leaderCommand, .resumedRelease, .slice, .retain, .retainedCheck, .departure,
            .groupLeave, .handOverLeave, .groupTake, .groupAcknowledge, .outboxDone, .delay,
            .detach, .limits, .responseIgnored, .rare:
            break
        }
    }

    func retryAll() {
        for work in services.operations.takeRetries(&services.timers, now: now) {
            switch work {
            case .rare(let retry): retry()
            case .returns(let queue):
                if queue.retry(isUrgent: router.hasTooManyReturns) {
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
