import Base
import Inbox
import KV
import NodeAPI
import Policy

/// Passes the requests of sinks and sources on to the ranges of their queues.
extension AdminHandler {
    func carryOut(_ request: ConnectorRequest, _ ticket: UInt64) {
        let queue = request.queue
        let key = InboxKeys.routingKey(queue.inboxName)
        var isSent = true
        switch request.action {
        case .command(let bytes): relay(command: bytes, at: key, ticket)
        case .query(let bytes): relay(query: bytes, at: key, ticket)
        case .tenantBacklogs(let query):
            relay(query: InboxQuery.tenantBacklogs(query).encoded, at: query.routingKey, ticket)
        case .credit(let bytes):
            _ = key.withRawSpan { key in
                services.client.send(
                    .inboxCredit, .inbox, key: key, sendBuffer: services.sendBuffer
                ) {
                    $0.append(bytes)
                }
            }
            respond(ticket, .done)
        case .subscribe(let epoch, let subscription):
            var change = AdminStoredChange(adding: subscription, to: queue)
            change.ownerEpoch = epoch
            let qos = subscription.options.maximumQoS
            apply(change, responder(ticket) { .subscribed(maximumQoS: qos, isNew: $0) })
        case .unsubscribe(let epoch, let filter):
            var change = AdminStoredChange(removing: filter, from: queue)
            change.ownerEpoch = epoch
            apply(change, responder(ticket) { _ in .done })
        case .dropped(let reason, let count, let cause):
            if cause.hasPrefix(ConnectorRequest.gapCause) { services.metrics[.streamGaps] &+= 1 }
            if let tenant = services.tenants.register(queue.tenant) {
                let record = services.record(tenant, queue.clientID, because: EventCause(cause)) {
                    .session(.storedDropped(reason: reason))
                }
                services.countDrop(
                    reason, kind: .storedDropped, tenant, count: count,
                    client: BucketHash.hash(queue.clientID)
                ) { record }
            }
            respond(ticket, .done)
        case .streamBudget:
            respond(
                ticket, .bytes(Array(String(services.nodeLoad.streamBudget(services.limits)).utf8)))
        case .streamReaders(let index, let serial):
            isSent = listReaders(on: index, after: serial, request, ticket)
        case .insertState(let index, let age):
            isSent = report(of: index, request, ticket) { hasInserts(olderThan: age) }
        case .purgeState(let index, let age, let revision):
            isSent = report(of: index, request, ticket) {
                !hasAdopted(revision) || hasInserts(olderThan: age)
                    || hasCommands(in: .retain, olderThan: age)
            }
        case .report: respond(ticket, .bytes(services.port.connectorReport(of: queue.clientID)))
        }
        if !isSent { respond(ticket, .refused(.busy)) }
    }

    /// A thread's channel reaches one worker of its own node, which passes the request on.
    private func pass(_ request: ConnectorRequest, to index: WorkerIndex, _ ticket: UInt64) -> Bool
    {
        let target = WorkerAddress(node: services.address.node, worker: index)
        guard Int(index.rawValue) < services.host.workers,
            forwarded.add(ticket, to: target.node, now: services.now)
        else { return false }
        let envelope = NodeRequest.connector(request).envelope(ticket: ticket, to: target)
        services.sendBuffer.send(.adminRequest, to: target) { $0.append(envelope) }
        return true
    }

    /// Responds with the `InsertState` of a worker of this node.
    private func report(
        of index: WorkerIndex, _ request: ConnectorRequest, _ ticket: UInt64, isPending: () -> Bool
    ) -> Bool {
        let state: ConnectorRequest.InsertState
        if index == services.address.worker {
            state = isPending() ? .pending : .done
        } else if Int(index.rawValue) >= services.host.workers {
            state = .noSuchWorker
        } else {
            return pass(request, to: index, ticket)
        }
        respond(ticket, .bytes([state.rawValue]))
        return true
    }

    /// Whether a revision of the configuration is in force, also for the next plan of this worker.
    private func hasAdopted(_ revision: UInt64) -> Bool {
        guard services.options.configurationStore?.snapshot.revision ?? 0 >= revision else {
            return false
        }
        worker.router.reviewSinks()
        return true
    }

    private func hasInserts(olderThan nanoseconds: UInt64) -> Bool {
        hasCommands(in: .inbox, olderThan: nanoseconds)
            || worker.router.hasStoredFanOuts(queuedBy: moment(nanosecondsAgo: nanoseconds))
    }

    private func hasCommands(in store: StoreKind, olderThan nanoseconds: UInt64) -> Bool {
        let moment = moment(nanosecondsAgo: nanoseconds)
        return services.client.map[store].contains {
            services.client.hasPendingCommand(in: $0.id, proposedBy: moment)
        }
    }

    private func moment(nanosecondsAgo age: UInt64) -> Instant {
        Instant(nanoseconds: services.now.nanoseconds - min(age, services.now.nanoseconds))
    }

    private func listReaders(
        on index: WorkerIndex, after serial: UInt64, _ request: ConnectorRequest, _ ticket: UInt64
    ) -> Bool {
        guard index == services.address.worker else { return pass(request, to: index, ticket) }
        var page = StreamReaderPage()
        if let streams = worker.subscriptionHandler.streams,
            let tenant = services.tenants.slot(of: request.queue.tenant)
        {
            page = streams.readers(of: tenant, after: serial)
        }
        page.workers = UInt16(clamping: services.host.workers)
        respond(ticket, .bytes(page.response))
        return true
    }
}
