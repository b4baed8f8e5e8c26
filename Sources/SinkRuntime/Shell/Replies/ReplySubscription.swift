import Base
import NodeAPI
import NodeServices
import Policy
import Queues
import Sinks

/// A thread that reads one `ReplyQueue` for many requests of a tenant, as its `ReplyTable` decides.
/// It replaces a queue that was lost, and ends soon after its last request.
///
/// Safe to use from any thread. Invariant: no closure of a waiter is called under the lock.
final class ReplySubscription: Sendable {
    private typealias Waiter = ReplyRouter.Waiter
    private typealias Delivery = (waiter: Waiter, reply: SinkMessage)

    private struct State {
        var table: ReplyTable
        /// A waiter fails unless it is confirmed by its deadline.
        var waiters: [UInt64: (waiter: Waiter, deadline: Instant)] = [:]
        var lastID: UInt64 = 0
        var lastUse = Instant.zero
        var channel: NodeChannel?
        var queueName: AdminSessionName?
        var hasEnded = false

        /// The waiters of the requests that the table has removed or is to remove.
        mutating func take(_ ids: [UInt64], now: Instant) -> [Waiter] {
            if !ids.isEmpty { lastUse = now }
            for id in ids { table.remove(id) }
            return ids.compactMap { waiters.removeValue(forKey: $0)?.waiter }
        }
    }

    private let tenant: TenantName
    private let partition: Int?
    private let gateway: AdminGateway
    private let state: Guarded<State>

    init(_ tenant: TenantName, wildcard: [UInt8]?, partition: Int?, _ gateway: AdminGateway) {
        self.tenant = tenant
        self.partition = partition
        self.gateway = gateway
        state = Guarded(State(table: ReplyTable(wildcard: wildcard)))
    }

    func start() -> Bool { gateway.runtime.start(name: "apus-replies") { self.run() } }

    var hasEnded: Bool { state.withLock { $0.hasEnded } }
    var queueName: AdminSessionName? { state.withLock { $0.queueName } }

    /// Returns nil if the subscription has ended.
    func add(_ waiter: ReplyRouter.Waiter) -> UInt64? {
        let deadline = gateway.runtime.now + ManagementLimits.operationTime
        return state.withLock { state -> UInt64? in
            guard !state.hasEnded else { return nil }
            state.lastID += 1
            state.waiters[state.lastID] = (waiter, deadline)
            state.table.add(state.lastID, topic: waiter.topic, correlation: waiter.correlation)
            state.channel?.wakeup.signal()
            return state.lastID
        }
    }

    func remove(_ id: UInt64) {
        state.withLock { state in
            _ = state.take([id], now: gateway.runtime.now)
            if state.table.needsChange { state.channel?.wakeup.signal() }
        }
    }

    /// Returns whether the subscription has ended.
    func end(ifIdleFor span: Duration) -> Bool {
        state.withLock { state in
            if state.waiters.isEmpty, gateway.runtime.now >= state.lastUse + span {
                state.hasEnded = true
                state.channel?.cancel()
            }
            return state.hasEnded
        }
    }

    func stop() {
        let waiters = state.withLock { state in
            state.hasEnded = true
            state.channel?.cancel()
            return state.take(Array(state.waiters.keys), now: gateway.runtime.now)
        }
        for waiter in waiters { waiter.fail(QueueError(.refused(.stopped))) }
    }

    // MARK: The thread

    private func run() {
        while !end(ifIdleFor: .zero) {
            do throws(QueueError) {
                let channel = try NodeChannel(gateway)
                let queue = try ReplyQueue(tenant, partition: partition, channel)
                state.withLock { state in
                    state.channel = channel
                    state.queueName = queue.name
                }
                try? serve(queue, channel)
                queue.remove()
            } catch {
                failUnconfirmed(dueBy: .distantFuture, error)
            }
            state.withLock { state in
                state.channel = nil
                state.queueName = nil
                state.table.restart()
            }
            if !gateway.connectors.isConnected { return stop() }
            gateway.runtime.wait(for: ManagementLimits.waitSlice)
        }
    }

    private func serve(_ queue: ReplyQueue, _ channel: NodeChannel) throws(QueueError) {
        var deliveries: ArraySlice<Delivery> = []
        var reviewAt = Instant.zero
        while !channel.isClosed, !end(ifIdleFor: ReplyLimits.idleTime) {
            let (seen, now) = (channel.wakeup.count, gateway.runtime.now)
            let isReviewDue = now >= reviewAt
            if isReviewDue {
                reviewAt = now + ReplyLimits.checkInterval
                failUnconfirmed(dueBy: now, QueueError(.refused(.unavailable)))
            }
            // Nothing more is read while a reply has no room, so the others wait in the queue.
            let messages = deliveries.isEmpty ? try queue.read() : []
            deliveries += messages.flatMap(match)
            while let next = deliveries.first, next.waiter.offer(next.reply) {
                deliveries.removeFirst()
            }
            if deliveries.isEmpty { deliveries = [] }
            changeFilters(of: queue)
            try check(queue, isDue: isReviewDue)
            guard messages.isEmpty else { continue }
            let deadline = deliveries.isEmpty ? queue.deadline : now + ReplyLimits.retryDelay
            channel.wakeup.wait(after: seen, until: deadline)
        }
    }

    private func match(_ message: SinkMessage) -> [Delivery] {
        let correlation = AdminProperties(encoded: message.properties)?.correlationData
        let waiters = state.withLock { state in
            let ids = state.table.takeRequests(
                topic: message.topic, correlation: correlation, sequence: message.id.sequence)
            return state.take(ids, now: gateway.runtime.now)
        }
        return waiters.map { (waiter: $0, reply: message) }
    }

    private func changeFilters(of queue: ReplyQueue) {
        let changed = queue.takeChanged()
        let room = queue.changeRoom
        let changes = state.withLock { state in
            for (change, isDone) in changed { state.table.finish(change, isDone: isDone) }
            return state.table.takeChanges(limit: room)
        }
        for change in changes { queue.start(change) }
    }

    /// One check confirms all requests that were subscribed when it began.
    private func check(_ queue: ReplyQueue, isDue: Bool) throws(QueueError) {
        let (isEnded, newest) = try queue.takeCheck()
        let mayCheck = queue.mayCheck
        let (confirmed, starts) = state.withLock { state -> ([Waiter], Bool) in
            let ids = isEnded ? state.table.endCheck(newestSequence: newest) : []
            let starts = mayCheck && (isDue || state.table.needsCheck)
            if starts { state.table.beginCheck() }
            return (ids.compactMap { state.waiters[$0]?.waiter }, starts)
        }
        if starts { queue.startCheck() }
        for waiter in confirmed { waiter.confirm() }
    }

    private func failUnconfirmed(dueBy time: Instant, _ error: QueueError) {
        let waiters = state.withLock { state in
            let late = state.table.unconfirmed.filter {
                (state.waiters[$0]?.deadline ?? time) <= time
            }
            return state.take(late, now: gateway.runtime.now)
        }
        for waiter in waiters { waiter.fail(error) }
    }
}
