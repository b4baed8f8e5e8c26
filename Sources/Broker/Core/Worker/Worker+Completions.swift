import Base
import Dist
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
        case .rare(let handle, _): handle(completion, result)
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
        case .retain(let task): router.retainDone(task, completion.status, result)
        case .departure(let task): router.departed(task, isDone: isDone)
        case .groupTake(let lease):
            groupHandler.taken(lease, BatchResult.decode(result.array), isDone: isDone)
        case .groupAcknowledge(let membership, let entries):
            groupHandler.groupAcknowledged(membership, entries, isDone: isDone)
        case .outboxDone(let task): router.outboxDoneCompleted(task, completion.status)
        case .delay(let command, let tenant, let origin, let charge):
            let status = InboxResult.status(of: result.array)
            router.delayStored(command, tenant, origin, charge, completion.status, status)
        case .detach: break
        case .claim, .attach, .storedSubscription, .resubscribe, .route, .intentRoute,
            .groupJoin, .intentsCompleted, .routeRemoval, .joinedRoutes:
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
        case .route, .intentRoute, .routeRemoval:
            completeRoute(operation, item: 0, isDone: isDone, result)
        case .joinedRoutes(let joined):
            for item in joined.operations.indices {
                completeRoute(joined.operations[item], item: item, isDone: isDone, result)
            }
        case .groupJoin(let task, let entry):
            subscriptionHandler.joined(
                task, entry, isDone ? InboxResult.status(of: result.array) : nil)
        case .intentsCompleted(let task): services.intentsCompleted(task, isDone: isDone)
        case .match, .insert, .acknowledge, .outboxPut, .pubrel, .retain, .departure,
            .groupTake, .groupAcknowledge, .outboxDone, .delay, .detach, .rare:
            break
        }
    }

    /// `item` is the position of the route change in its command.
    private func completeRoute(_ operation: Operation, item: Int, isDone: Bool, _ result: RawSpan) {
        let code = isDone ? RouteResultDecoder.code(at: item, in: result) : nil
        if case .route(let task, let entry) = operation {
            subscriptionHandler.routeDone(task, entry, code)
        } else if case .intentRoute(let task, let arrival) = operation {
            if let arrival, code == .groupFull {
                task.refused.append(task.message.intents[Int(arrival)].subscription.filter)
            }
            subscriptionHandler.intentRouteDone(task, isDone: isDone)
        } else if case .routeRemoval(let vacated, var charge) = operation {
            services.subscribing.release(&charge)
            if !isDone { subscriptionHandler.removeRouteLater(vacated) }
        }
    }

    func retryAll() {
        for work in services.operations.takeRetries(&services.timers, now: now) {
            switch work {
            case .rare(let retry): retry()
            case .intents(let message):
                subscriptionHandler.carryOut(IntentTask(message, isOwn: true))
            }
        }
    }
}
