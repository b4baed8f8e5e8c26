import Base
import Inbox
import Policy
import Queues
import Sinks

/// Stands between a partition's queue and its `SinkMachine` in a run that has a `SinkHandover`. It
/// passes on the rest of the old source, and holds back the new one until the handover ends.
///
/// Confined to the partition's thread, and bounded by the reader's credit. Invariant: the machine
/// never has messages of both the queue and the `StreamRemainder`.
final class HandoverGate {
    typealias Entry = (message: SinkMessage, receipt: QueueReceipt)

    private let run: PartitionRun
    private let position: SinkPosition
    private var held: [Entry] = []
    /// Entries that leave the queue unsent, because the stream has their copies.
    private var skipped: [QueueReceipt] = []
    private var overlap: HandoverOverlap?
    private var remainder: StreamRemainder?
    /// The partitions that may still have messages from before an undone handover. Those divide the
    /// topics differently from the stream, so the `remainder` waits for all of them.
    private var undonePartitions: Range<Int>
    /// The number of messages that the machine has.
    private var unfinished = 0
    /// The machine needs ascending receipts, so `shift` is added to them. It changes only while the
    /// machine is empty.
    private var shift: UInt64 = 0
    private var lastSequence: UInt64 = 0
    /// The end of a pause. A response wakes the thread, so polling without it would be a busy loop.
    private var pauseEnd = Instant.zero
    /// See `awaitOldEntries`.
    private var restartAt = Instant.distantFuture
    /// When to call `release` again at the latest.
    private(set) var deadline = Instant.distantFuture
    private(set) var failure: ConnectorFailure?

    init?(_ run: PartitionRun, _ sink: SinkDefinition) {
        guard let handover = run.record.handover else { return nil }
        self.run = run
        position = SinkPosition(sink, partition: run.partition, during: handover)
        undonePartitions = 0..<(handover.undoneStarts.isEmpty ? 0 : run.record.partitions)
    }

    /// Whether no more messages come until some are finished.
    var isExhausted: Bool { overlap != nil && deadline != .zero }

    func hold(_ message: SinkMessage, _ receipt: QueueReceipt) { held.append((message, receipt)) }

    /// Returns the messages that the machine may send now.
    func release(window: ReaderCredit.Amount) -> [Entry] {
        var entries = next(window: window)
        guard let first = entries.first?.receipt else { return [] }
        if unfinished == 0 { shift = lastSequence &+ 1 &- first.sequence }
        unfinished += entries.count
        for index in entries.indices {
            let receipt = entries[index].receipt
            lastSequence = receipt.sequence &+ shift
            entries[index].receipt = QueueReceipt(
                sequence: lastSequence, byteCount: receipt.byteCount)
        }
        return entries
    }

    /// Takes what the machine has finished, and returns what to remove from the queue.
    func finish(_ shifted: [QueueReceipt]) -> [QueueReceipt] {
        unfinished -= shifted.count
        let receipts = shifted.map {
            QueueReceipt(sequence: $0.sequence &- shift, byteCount: $0.byteCount)
        }
        guard let remainder, remainder.hasUnfinished else {
            return receipts + exchange(&skipped, with: [])
        }
        remainder.finish(receipts)
        return []
    }

    /// Stores the position, so that the next run repeats nothing.
    func flush() throws(QueueError) { try remainder?.save() }

    private func next(window: ReaderCredit.Amount) -> [Entry] {
        deadline = .distantFuture
        guard let handover = run.orders.handover else {
            failure = nil
            guard remainder?.hasUnfinished != true else { return [] }
            overlap = nil
            remainder = nil
            return exchange(&held, with: [])
        }
        guard handover.phase == .finishing else { return [] }
        guard run.channel.now >= pauseEnd else { return pause(until: pauseEnd) }
        do {
            failure = nil
            return try nextOfOldSource(handover, window: window)
        } catch {
            failure = ConnectorFailure(.temporary, "cannot finish the change of 'from': \(error)")
            return pause(until: run.channel.now + SinkLimits.reviewRetry)
        }
    }

    private func nextOfOldSource(_ handover: SinkHandover, window: ReaderCredit.Amount)
        throws(QueueError) -> [Entry]
    {
        let configuration = run.channel.configuration.snapshot
        guard let stream = handover.stream(of: run.record.homeTenant, in: configuration) else {
            return []
        }
        let isUndone = !undonePartitions.isEmpty
        if overlap == nil {
            overlap = HandoverOverlap(handover, isUndone: isUndone, stream, position, run)
        }
        if try overlap?.load() == true {
            deadline = .zero
            return []
        }
        guard handover.leavesStream else { return skipCopies(exchange(&held, with: [])) }
        if remainder == nil {
            let last = handover.queueStarts[run.partition]
            var old = Array(held.prefix { $0.receipt.sequence <= last })
            held.removeFirst(old.count)
            if isUndone { old = skipCopies(old) }
            guard old.isEmpty, unfinished == 0 else { return old }
            guard try run.queue.progress()?.oldestSequence ?? 0 > last else {
                return awaitOldEntries()
            }
            guard !isUndone else { return try awaitUndonePartitions(handover) }
            remainder = try StreamRemainder(handover, stream, position, run)
        }
        let messages = try remainder?.next(window: window) {
            overlap?.copies.take($0, at: $0.id.sequence) == true
        }
        guard let messages else { return [] }
        if !messages.isEmpty { CoverageMark.sinkSendsRestOfStream.reach() }
        deadline = .zero
        return messages.map {
            ($0, QueueReceipt(sequence: $0.id.sequence, byteCount: $0.byteCount))
        }
    }

    /// Usually their acknowledgement is in flight. An entry that was lost on its way is not pushed
    /// again while later ones are held, so only a new run gets it.
    private func awaitOldEntries() -> [Entry] {
        let now = run.channel.now
        if !held.isEmpty { restartAt = min(restartAt, now + ManagementLimits.operationTime) }
        if now >= restartAt { run.channel.cancel() }
        return pause(until: now + ManagementLimits.waitSlice)
    }

    private func awaitUndonePartitions(_ handover: SinkHandover) throws(QueueError) -> [Entry] {
        while let partition = undonePartitions.first {
            let queue = ManagedQueue(run.record.queues[partition], run.channel)
            guard try queue.progress()?.oldestSequence ?? 0 > handover.queueStarts[partition] else {
                return pause(until: run.channel.now + SinkLimits.reviewRetry)
            }
            undonePartitions.removeFirst()
        }
        overlap = nil
        deadline = .zero
        return []
    }

    private func skipCopies(_ entries: [Entry]) -> [Entry] {
        entries.filter { entry in
            guard overlap?.copies.take(entry.message, at: entry.receipt.sequence) == true else {
                return true
            }
            skipped.append(entry.receipt)
            return false
        }
    }

    private func pause(until end: Instant) -> [Entry] {
        pauseEnd = end
        deadline = end
        return []
    }
}
