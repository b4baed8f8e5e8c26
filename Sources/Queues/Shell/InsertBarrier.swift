import Base
import NodeAPI

/// Waits until the messages that any worker has routed so far have reached their queues and
/// streams. It blocks the thread that uses the queue's channel, and ignores nodes that are down.
package struct InsertBarrier {
    /// About one commit.
    private static let pause = Duration.milliseconds(10)
    /// After this time without a response, it looks whether the node has gone down.
    private static let responseTime = Duration.seconds(1)

    private let queue: ManagedQueue
    private let revision: UInt64?
    private let isStopping: () -> Bool

    /// `queue` is any queue; a request must name one. With the `revision` of a purge, it also waits
    /// for retained messages, and until that revision is in force on every worker.
    package init(queue: ManagedQueue, revision: UInt64? = nil, isStopping: @escaping () -> Bool) {
        self.queue = queue
        self.revision = revision
        self.isStopping = isStopping
    }

    /// Returns false after `span`, because an unrelated range may have no quorum.
    @discardableResult
    package func wait(atMost span: Duration) throws(QueueError) -> Bool {
        let deadline = queue.channel.now + span
        // The second round covers the inserts of the fan-outs that were queued in the first.
        guard try askAllWorkers(until: deadline) else { return false }
        return try askAllWorkers(until: deadline)
    }

    /// Waits only until the revision is in force on every worker. Returns false at the deadline.
    func waitForRevision(until deadline: Instant) throws(QueueError) -> Bool {
        try askAllWorkers(until: deadline, awaitsInserts: false)
    }

    private func askAllWorkers(until deadline: Instant, awaitsInserts: Bool = true)
        throws(QueueError) -> Bool
    {
        let channel = queue.channel
        let start = channel.now
        var open = try channel.nodes().map { WorkerAddress(node: $0.node, worker: WorkerIndex(0)) }
        while !open.isEmpty, channel.now < deadline {
            guard !isStopping() else { throw QueueError(.refused(.stopped)) }
            let live = try channel.nodes().filter { $0.state != .down }.map(\.node)
            let asked = open.filter { live.contains($0.node) }
            let age = awaitsInserts ? channel.now.nanoseconds(since: start) : .max
            let numbers = asked.map {
                channel.send(
                    queue.request(question(to: $0.worker, ageNanoseconds: age)),
                    to: WorkerAddress(node: $0.node, worker: WorkerIndex(0)))
            }
            let timeout = min(deadline, channel.now + Self.responseTime)
            open = zip(asked, numbers).compactMap {
                Self.next(after: $0, channel.wait(for: $1, until: timeout))
            }
            if open == asked { channel.runtime.wait(for: Self.pause) }
        }
        return open.isEmpty
    }

    private func question(to worker: WorkerIndex, ageNanoseconds age: UInt64)
        -> ConnectorRequest.Action
    {
        guard let revision else { return .insertState(worker, ageNanoseconds: age) }
        return .purgeState(worker, ageNanoseconds: age, revision: revision)
    }

    /// The workers of a node are asked one after the other.
    private static func next(after asked: WorkerAddress, _ response: AdminResponse)
        -> WorkerAddress?
    {
        switch response.bytes?.first.flatMap(ConnectorRequest.InsertState.init) ?? .pending {
        case .pending: asked
        case .done: WorkerAddress(node: asked.node, worker: WorkerIndex(asked.worker.rawValue &+ 1))
        case .noSuchWorker: nil
        }
    }
}
