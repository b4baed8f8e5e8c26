import Base
import Inbox
import KV
import NodeAPI
import Policy

/// Finds out whether the client of a postponed will is back under another client ID.
///
/// The inbox finds a will only by its client ID. So when a postponed will is due, its worker asks
/// all workers for a connection of the same user with the same will topic and payload. A retained
/// will needs no search, because its `WillCondition` protects the client's next status.
///
/// Owned by one worker. Bounded by its two parts.
struct WillSearcher {
    private let services: WorkerServices
    private var searches: WillSearches
    private var scan = WillScan()
    private var ended: [WillSearches.Search] = []

    init(_ services: WorkerServices) {
        self.services = services
        searches = WillSearches(seed: services.options.seed)
    }

    var count: Int { searches.count + scan.count + ended.count }
    var nextDeadline: Instant { min(searches.nextDeadline, scan.nextDeadline) }

    /// Returns false if the will is published without a search.
    mutating func begin(for will: MessageEnvelope, _ task: OutboxTask, _ tenant: TenantSlot) -> Bool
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
        let others = services.host.nodeRegistry.alive.filter {
            $0 != own && !services.cluster.isLost($0)
        }
        let now = services.messageTime.milliseconds
        let query = WillSearch.Query(
            number: searches.begin(task, on: [own] + others, now: services.now),
            asker: services.address,
            age: UInt32(clamping: (now - min(now, closedAt.milliseconds)) / 1_000 + 1),
            will: WillIdentity(tenant: ready.publisher.tenant, user: user, hash: hash))
        for node in [own] + others {
            send(.query(query), to: WorkerAddress(node: node, worker: WorkerIndex(0)))
        }
        return true
    }

    private func send(_ search: WillSearch, to address: WorkerAddress) {
        services.sendBuffer.send(.willSearch, to: address) { search.encode(into: &$0) }
    }

    mutating func receive(_ body: RawSpan, from sender: WorkerAddress) {
        switch try? WillSearch(body) {
        case nil: services.metrics[.damagedFrames] &+= 1
        case .query(let query)?:
            scan.add(query)
            guard services.address.worker == WorkerIndex(0) else { return }
            for index in 1..<max(services.host.workers, 1) {
                let worker = WorkerIndex(UInt16(index))
                send(.query(query), to: WorkerAddress(node: services.address.node, worker: worker))
            }
        case .result(let number, let workers, let match)?:
            let search = searches.add(match, to: number, from: sender.node, workers: workers)
            if let search { ended.append(search) }
        }
    }

    /// Called at the end of a turn. Returns the searches that have ended.
    mutating func advance() -> [WillSearches.Search] {
        for (query, match) in scan.advance(services)
        where !services.cluster.isLost(query.asker.node) {
            send(
                .result(number: query.number, workers: UInt16(services.host.workers), match),
                to: query.asker
            )
        }
        while let search = searches.takeOverdue(now: services.now) { ended.append(search) }
        return exchange(&ended, with: [])
    }
}
