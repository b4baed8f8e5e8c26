import Base
import Inbox
import NodeAPI
import Policy
import Queues
import Sinks

/// A subscription of the program that embeds the node. It is a queue like that of a sink, which
/// drops its oldest messages, has no record, and ends with this object or with the node.
///
/// A thread reads one page for each call of `next`. Safe to use from any thread.
package final class LocalSubscription: Sendable {
    /// Receives the next messages; none once the subscription has ended. Must not block.
    package typealias Completion = @Sendable ([SinkMessage]) -> Void

    private let queue: ManagedQueue
    /// The calls of `next` that wait; nil once the thread has ended.
    private let waiting = Guarded<[Completion]?>([])

    /// Blocks until the routes hold on every node.
    package init(
        _ filters: [String], tenant: TenantName, queueBytes: Int,
        _ administration: SinkAdministration
    ) throws(QueueError) {
        let origin = SinkQueueID.origin(
            name: "$subscription", number: administration.channel.runtime.randomNumber())
        let id = SinkQueueID.partition(0, of: 1, origin: origin)
        queue = ManagedQueue(AdminSessionName(tenant: tenant, clientID: id), administration.channel)
        let limits = QueueLimits(bytes: queueBytes, .dropOldest)
        // The queue expires when the end of this node's epoch has detached it.
        let epoch = try queue.attach(after: SessionSummary(), limits: limits, expirySeconds: 1)
            .epoch
        for filter in Set(filters).sorted() {
            let subscription = StoredSubscription(sinkFilter: filter, .dropOldest)
            let response = queue.channel.ask(queue.request(subscription.request(as: epoch)))
            if case .refused = response { throw QueueError(response) }
        }
        let hasStarted = queue.channel.runtime.start(name: "apus-subscriber") { [queue, waiting] in
            try? Self.serve(queue, epoch, waiting)
            for completion in waiting.withLock({ $0.take() }) ?? [] { completion([]) }
        }
        guard hasStarted else { throw QueueError(.unavailable, "cannot start a thread") }
    }

    deinit { cancel() }

    package func cancel() {
        queue.channel.send(queue.removal, isExpected: false)
        queue.channel.cancel()
    }

    /// The `expiry` of each message counts from its `time`.
    package func next(_ completion: @escaping Completion) {
        guard waiting.withLock({ $0?.append(completion) != nil }) else { return completion([]) }
        queue.channel.wakeup.signal()
    }

    private static func serve(
        _ queue: ManagedQueue, _ epoch: OwnerEpoch, _ waiting: Guarded<[Completion]?>
    ) throws(QueueError) {
        let reader = QueueReader(
            queue, epoch, window: (SinkLimits.creditMessagesMin, SinkLimits.creditBytesMin))
        var (messages, receipts) = ([SinkMessage](), [QueueReceipt]())
        while !queue.channel.isClosed {
            let seen = queue.channel.wakeup.count
            try reader.read { message, receipt in
                messages.append(message)
                receipts.append(receipt)
            }
            if !messages.isEmpty, let completion = waiting.withLock({ $0?.popLast() }) {
                completion(exchange(&messages, with: []))
                reader.finish(exchange(&receipts, with: []))
                continue
            }
            let deadline = min(reader.deadline, queue.channel.now + SinkLimits.silenceTime)
            queue.channel.wakeup.wait(after: seen, until: deadline)
        }
    }
}
