import Base
import Inbox
import KV
import NodeAPI
import Policy

/// Passes the requests of sinks and sources on to the ranges of their queues.
extension AdminHandler {
    func carryOut(_ request: ConnectorRequest, _ ticket: UInt64) {
        guard worker.sendBuffer.versions.active.hasConnectors else {
            return respond(ticket, .refused(.unavailable))
        }
        let queue = request.queue
        let key = InboxKeys.routingKey(queue.inboxName)
        let operation = Operation.admin(AdminTask(ticket: ticket, step: .data(.connector)))
        var isSent = true
        switch request.action {
        case .command(let bytes):
            isSent = worker.propose(.inbox, key, operation) { $0.append(bytes) }
        case .query(let bytes): isSent = worker.sendQuery(.inbox, key, operation, bytes)
        case .credit(let bytes):
            _ = key.withRawSpan { key in
                worker.client.send(.inboxCredit, .inbox, key: key, sendBuffer: worker.sendBuffer) {
                    $0.append(bytes)
                }
            }
            respond(ticket, .done)
        case .subscribe(let epoch, let subscription):
            isSent = change(.add(subscription), of: queue, epoch, ticket)
        case .unsubscribe(let epoch, let filter):
            isSent = change(.remove(filter), of: queue, epoch, ticket)
        case .dropped(let reason, let count, let cause):
            if cause.hasPrefix(ConnectorRequest.gapCause) { worker.metrics.streamGaps &+= 1 }
            if let tenant = worker.tenants.register(queue.tenant) {
                let record = worker.record(tenant, queue.clientID, because: EventCause(cause)) {
                    .session(.storedDropped(reason: reason))
                }
                worker.countDrop(
                    reason, kind: .storedDropped, tenant, count: count,
                    client: BucketHash.hash(queue.clientID)
                ) { record }
            }
            respond(ticket, .done)
        case .streamBudget:
            respond(ticket, .bytes(Array(String(worker.nodeLoad.streamBudget(worker.limits)).utf8)))
        case .streamReaders(let index, let serial):
            isSent = listReaders(on: index, after: serial, request, ticket)
        case .insertState(let index, let age):
            if index == worker.address.worker || Int(index.rawValue) >= worker.host.workers {
                respond(ticket, .bytes([insertState(of: index, ageNanoseconds: age).rawValue]))
            } else {
                isSent = pass(request, to: index, ticket)
            }
        case .report: respond(ticket, .bytes(worker.port.connectorReport(of: queue.clientID)))
        }
        if !isSent { respond(ticket, .refused(.busy)) }
    }

    /// A thread's channel reaches one worker of its own node, which passes the request on.
    private func pass(_ request: ConnectorRequest, to index: WorkerIndex, _ ticket: UInt64) -> Bool
    {
        let target = WorkerAddress(node: worker.address.node, worker: index)
        guard Int(index.rawValue) < worker.host.workers,
            forwarded.add(ticket, to: target.node, now: worker.now)
        else { return false }
        let envelope = NodeRequest.connector(request).envelope(ticket: ticket, to: target)
        worker.sendBuffer.send(.adminRequest, to: target) { $0.append(envelope) }
        return true
    }

    private func insertState(of index: WorkerIndex, ageNanoseconds age: UInt64)
        -> ConnectorRequest.InsertState
    {
        guard index == worker.address.worker else { return .noSuchWorker }
        let moment = Instant(nanoseconds: worker.now.nanoseconds - min(age, worker.now.nanoseconds))
        let isProposed = worker.client.map[.inbox].contains {
            worker.client.hasPendingCommand(in: $0.id, proposedBy: moment)
        }
        return isProposed || worker.fanOuts.stored.hasMessages(queuedBy: moment) ? .pending : .done
    }

    private func listReaders(
        on index: WorkerIndex, after serial: UInt64, _ request: ConnectorRequest, _ ticket: UInt64
    ) -> Bool {
        guard index == worker.address.worker else { return pass(request, to: index, ticket) }
        var page = StreamReaderPage()
        if let streams = worker.streams, let tenant = worker.tenants.slot(of: request.queue.tenant)
        {
            page = streams.readers(of: tenant, after: serial)
        }
        page.workers = UInt16(clamping: worker.host.workers)
        respond(ticket, .bytes(page.response))
        return true
    }

    private func change(
        _ kind: AdminStoredChange.Kind, of queue: AdminSessionName, _ epoch: OwnerEpoch,
        _ ticket: UInt64
    ) -> Bool {
        let name = queue.inboxName
        let carrier = IntentCarrier(node: worker.address.node, epoch: worker.epoch)
        let command: InboxCommand
        switch kind {
        case .add(let wanted):
            let stored = StoredSubscription(filter: wanted.filter, options: wanted.options.rawValue)
            command = .subscribe(
                SubscribeCommand(
                    session: name, ownerEpoch: epoch, subscriptions: [stored], carrier: carrier))
        case .remove(let filter):
            command = .unsubscribe(
                UnsubscribeCommand(
                    session: name, ownerEpoch: epoch, filters: [filter], carrier: carrier))
        }
        // The deadline rules out the worker's own retry, which would not carry the epoch.
        let change = AdminStoredChange(
            ticket: ticket, name: queue, kind: kind, membersMax: 0, deadline: .zero)
        let task = AdminTask(ticket: ticket, step: .subscribe(change))
        return worker.propose(.inbox, InboxKeys.routingKey(name), .admin(task)) {
            command.encode(into: &$0)
        }
    }
}
