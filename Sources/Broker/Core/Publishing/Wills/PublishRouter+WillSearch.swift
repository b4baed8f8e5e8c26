import Base
import Inbox
import KV
import NodeAPI
import Policy

/// Cancels a postponed will whose client is back under another client ID.
///
/// The inbox finds a will only by its client ID. So when a postponed will is due, its worker asks
/// all workers for a connection of the same user with the same will topic and payload. A retained
/// will needs no search, because its `WillCondition` protects the client's next status.
extension PublishRouter {
    /// Returns false if the will is published without a search.
    func searchesSuccessor(of will: MessageEnvelope, _ task: OutboxTask, _ tenant: TenantSlot)
        -> Bool
    {
        // Unless a will is retained, only its postponement records the end of its connection.
        guard let ready = task.ready, let closedAt = ready.willCause.closedAt, let user = will.user
        else { return false }
        let hash = ready.record.withUnsafeBytes { stored -> UInt64? in
            let record = UnsafeRawBufferPointer(rebasing: stored[will.recordOffset...])
            let message = Message(record: record, tenant: tenant)
            if message.retain { return nil }
            return WillIdentity.hash(topic: message.topicName, payload: message.payload)
        }
        guard let hash else { return false }
        let own = services.address.node
        let others = host.nodeRegistry.alive.filter { $0 != own && !services.cluster.isLost($0) }
        let now = services.messageTime.milliseconds
        let query = WillSearch.Query(
            number: willSearches.begin(task, on: [own] + others, now: services.now),
            asker: services.address,
            age: UInt32(clamping: (now - min(now, closedAt.milliseconds)) / 1_000 + 1),
            will: WillIdentity(tenant: ready.publisher.tenant, user: user, hash: hash))
        for node in [own] + others {
            send(.query(query), to: WorkerAddress(node: node, worker: WorkerIndex(0)))
        }
        return true
    }

    private func send(_ search: WillSearch, to address: WorkerAddress) {
        sendBuffer.send(.willSearch, to: address) { search.encode(into: &$0) }
    }

    func receiveWillSearch(_ body: RawSpan, from sender: WorkerAddress) {
        switch try? WillSearch(body) {
        case nil: services.metrics[.damagedFrames] &+= 1
        case .query(let query)?:
            willScan.add(query)
            guard services.address.worker == WorkerIndex(0) else { return }
            for index in 1..<max(host.workers, 1) {
                let worker = WorkerIndex(UInt16(index))
                send(.query(query), to: WorkerAddress(node: services.address.node, worker: worker))
            }
        case .result(let number, let workers, let match)?:
            let search = willSearches.add(match, to: number, from: sender.node, workers: workers)
            if let search { conclude(search) }
        }
    }

    /// Called at the end of a turn.
    func advanceWillSearches() {
        for (query, match) in willScan.advance(services)
        where !services.cluster.isLost(query.asker.node) {
            send(
                .result(number: query.number, workers: UInt16(host.workers), match), to: query.asker
            )
        }
        while let search = willSearches.takeOverdue(now: services.now) { conclude(search) }
    }

    private func conclude(_ search: WillSearches.Search) {
        let task = search.task
        guard let ready = task.ready, isOutboxHome(task.publisher) else { return putBack(task) }
        guard search.match == .successor else { return startOutbox(ready, isSearched: true) }
        finishOutbox(task, .noMatchingSubscribers)
        outboxFannedOut(task)
    }
}
