import Base
import Inbox
import NodeAPI
import Queues
import Sinks

/// Reads and acknowledges the entries of the queue to which a channel is attached.
///
/// Confined to one thread, and bounded by the window of its credit. One acknowledgement is in
/// flight at a time, while the thread goes on.
final class QueueReader: PartitionReader {
    let queue: ManagedQueue
    private var credit: ReaderCredit
    private var inFlight: (number: UInt32, request: NodeRequest)?
    /// The entries for the next acknowledgement. They still use credit.
    private var finished: [QueueReceipt] = []

    init(_ queue: ManagedQueue, _ epoch: OwnerEpoch, window: ReaderCredit.Amount) {
        self.queue = queue
        credit = ReaderCredit(queue.session, epoch, window: window)
    }

    var isFull: Bool { (credit.isUsedUp || credit.isHeldBackByOldest) && finished.isEmpty }

    /// Whether the finished entries need several more acknowledgements. A batch would hold those
    /// up, and later batches would shrink to the credit that one of them frees.
    var isBehind: Bool { finished.count > InboxLimits.itemsPerCommandMax }

    var deadline: Instant { inFlight == nil ? credit.checkAt : .distantFuture }

    func setWindow(_ window: ReaderCredit.Amount) { credit.window = window }

    func setQuiet(_ isQuiet: Bool) { credit.isQuiet = isQuiet }

    func finish(_ receipts: [QueueReceipt]) { finished += receipts }

    func read(_ body: (SinkMessage, QueueReceipt) -> Void) throws(QueueError) {
        let now = queue.channel.now
        var damaged: [QueueReceipt] = []
        for block in queue.channel.takePushes() {
            credit.receive(block, now: now) { message, receipt in
                if let message { body(message, receipt) } else { damaged.append(receipt) }
            }
        }
        queue.countDropped(damaged.count, .storeError, "the stored message is damaged")
        finished += damaged
        try acknowledge()
        grant()
        guard inFlight == nil, now >= credit.checkAt else { return }
        credit.check(credit.isUsedUp ? nil : try? queue.progress(), now: queue.channel.now)
        grant()
    }

    func flush() throws(QueueError) {
        let wakeup = queue.channel.wakeup
        let deadline = queue.channel.now + ManagementLimits.requestTime
        while true {
            let seen = wakeup.count
            try acknowledge()
            if inFlight == nil { return }
            guard queue.channel.now < deadline, !queue.channel.isClosed else {
                throw QueueError(.refused(.unknown))
            }
            wakeup.wait(after: seen, until: queue.channel.now + ManagementLimits.waitSlice)
        }
    }

    private func grant() {
        guard let message = credit.grant(now: queue.channel.now) else { return }
        var writer = ByteWriter(capacity: 128)
        message.encode(into: &writer)
        queue.channel.send(queue.request(.credit(writer.array)), isExpected: false)
    }

    private func acknowledge() throws(QueueError) {
        if let (number, request) = inFlight {
            guard let response = queue.channel.take(number) else { return }
            guard let bytes = response.bytes else {
                CoverageMark.sinkAcknowledgementRetry.reach()
                queue.channel.runtime.wait(for: ManagementLimits.waitSlice)
                return inFlight = (queue.channel.send(request), request)
            }
            inFlight = nil
            guard BatchResult.decode(bytes)?.statuses == [.ok] else { throw .lost }
        }
        guard !finished.isEmpty else { return }
        // A larger command would make a long turn on the range's loop.
        let part = Array(finished.prefix(InboxLimits.itemsPerCommandMax))
        finished.removeFirst(part.count)
        let request = queue.request(.command(credit.acknowledge(part).encoded))
        inFlight = (queue.channel.send(request), request)
    }
}
