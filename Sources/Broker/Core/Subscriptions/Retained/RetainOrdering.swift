import Base
import Policy

/// A publisher whose retained messages are ordered: a session, or the session's outbox.
struct RetainQueueKey: Hashable {
    let publisherHash: UInt64
    private let isOutbox: Bool

    /// An outbox counts as a separate publisher: its messages are ordered only among themselves.
    init(_ publisherHash: UInt64, _ origin: PublishOrigin = .none) {
        self.publisherHash = publisherHash
        isOutbox = origin.outboxSource != nil
    }
}

/// Routes a publisher's messages on a topic in order, each after the retained ones up to it are
/// committed. Messages on other topics are not delayed.
///
/// Retained messages are proposed without waiting for each other, because a lane applies them in
/// order. Their results may arrive in any order.
///
/// Owned by one worker. A publisher has an entry only while it has a message here. It is paused at
/// `WorkerLimits.retainingMax` or `retainingBytesMax`, and sooner while its tenant has many.
struct RetainOrdering {
    private struct Load {
        var count = 0
        var bytes = 0

        mutating func add(_ task: RetainTask, _ sign: Int) {
            count += sign
            bytes += sign * task.record.count
        }

        /// Compares with a multiple or a fraction of one publisher's limits.
        func isBelowLimits(times factor: Int = 1, over divisor: Int = 1) -> Bool {
            count < WorkerLimits.retainingMax * factor / divisor
                && bytes < WorkerLimits.retainingBytesMax * factor / divisor
        }
    }

    private final class Queue {
        /// The ends of a list through `RetainTask.next`, by topic hash.
        var topics: [UInt64: (first: RetainTask, last: RetainTask)] = [:]
        var load = Load()
        /// Connections that are paused until there is room. Each is listed once.
        var paused: [SessionRef] = []
    }

    private var queues: [RetainQueueKey: Queue] = [:]
    /// By tenant index.
    private var tenantLoads: [Load] = []

    var isEmpty: Bool { queues.isEmpty }

    func contains(_ key: RetainQueueKey) -> Bool { !queues.isEmpty && queues[key] != nil }

    func contains(_ topicHash: UInt64, _ key: RetainQueueKey) -> Bool {
        queues[key]?.topics[topicHash] != nil
    }

    /// Whether the worker may continue to read from the task's publisher.
    func hasRoom(after task: RetainTask) -> Bool {
        queues[task.queue].map { hasRoom($0, task.tenant) } ?? true
    }

    private func hasRoom(_ queue: Queue, _ tenant: TenantSlot) -> Bool {
        let hasFew = tenantLoads[Int(tenant.index)].isBelowLimits(
            times: WorkerLimits.retainingTenantFactor)
        return queue.load.isBelowLimits(over: hasFew ? 1 : WorkerLimits.retainingCrowdedDivisor)
    }

    /// Returns the message that the task follows on its topic, if any.
    mutating func append(_ task: RetainTask) -> RetainTask? {
        let queue = queues[task.queue] ?? Queue()
        if queue.topics.isEmpty { queues[task.queue] = queue }
        let ends = queue.topics[task.topicHash]
        ends?.last.next = task
        queue.topics[task.topicHash] = (ends?.first ?? task, task)
        queue.load.add(task, 1)
        while tenantLoads.count <= Int(task.tenant.index) { tenantLoads.append(Load()) }
        tenantLoads[Int(task.tenant.index)].add(task, 1)
        return ends?.last
    }

    /// Removes the oldest message of the task's publisher and topic, unless it is being committed.
    mutating func takeFirst(like task: RetainTask) -> RetainTask? {
        guard let queue = queues[task.queue], let (first, last) = queue.topics[task.topicHash],
            first.state != .committing
        else { return nil }
        queue.topics[task.topicHash] = first.next.take().map { ($0, last) }
        queue.load.add(first, -1)
        tenantLoads[Int(first.tenant.index)].add(first, -1)
        return first
    }

    func recordPaused(_ session: SessionRef, _ key: RetainQueueKey) {
        // An acknowledgement may have resumed the connection since it was last listed.
        guard let queue = queues[key], !queue.paused.contains(session) else { return }
        queue.paused.append(session)
    }

    /// Call this after `takeFirst`. Forgets the task's publisher if it has no message left, and
    /// returns the connections to resume.
    mutating func takeResumable(after task: RetainTask) -> [SessionRef] {
        guard let queue = queues[task.queue] else { return [] }
        if queue.topics.isEmpty { queues[task.queue] = nil }
        guard !queue.paused.isEmpty, hasRoom(queue, task.tenant) else { return [] }
        defer { queue.paused = [] }
        return queue.paused
    }
}
