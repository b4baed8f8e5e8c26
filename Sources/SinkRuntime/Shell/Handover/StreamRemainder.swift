import Base
import Inbox
import NodeAPI
import Policy
import Queues
import Sinks

/// The unread messages of a stream that a sink leaves. They bypass the queue, which already has
/// newer ones. The stored position follows the finished messages, and is closed at the end.
///
/// Confined to the partition's thread. Invariant: all unfinished messages are of one partition of
/// the stream. Each has its own incarnation in message IDs, and so its own mark in `progressTable`.
final class StreamRemainder {
    /// How much of its work a crash may repeat.
    private static let saveInterval = Duration.milliseconds(100)

    private let run: PartitionRun
    private let stream: StoredStream
    private let filters: [[UInt8]]
    /// Nil once it is closed.
    private var stored: StreamCursor?
    private var savedAt = Instant.zero
    /// Finds the start of a sink that has read nothing yet.
    private var seeker: StreamReader?
    private var offsets: [UInt64] = []
    private let ends: [UInt64]
    /// The partitions that follow `span`.
    private var partitions: ArraySlice<Int>
    private var span: StreamSpan?
    /// The offsets of the unfinished messages, and their total size.
    private var open: Set<UInt64> = []
    private var openBytes = 0

    init(
        _ handover: SinkHandover, _ stream: StoredStream, _ position: SinkPosition,
        _ run: PartitionRun
    )
        throws(QueueError)
    {
        self.run = run
        self.stream = stream
        filters = handover.filters
        ends = handover.streamEnds
        partitions = handover.streamEnds.indices.filter(position.reads)[...]
        guard let cursor = try StreamFeeder.storedCursor(of: run.queue),
            cursor.layout == stream.layout
        else { return }
        stored = cursor
        offsets = cursor.offsets
        seeker = StreamReader(
            cursor, tenant: stream.tenant.bytes, filter: filters.count == 1 ? filters[0] : [],
            isOwn: position.reads)
    }

    var hasUnfinished: Bool { !open.isEmpty }

    /// Does one step, and returns its messages. Returns nil if there is nothing to do now.
    func next(window: ReaderCredit.Amount, skipping isCopied: (SinkMessage) -> Bool)
        throws(QueueError) -> [SinkMessage]?
    {
        guard stored != nil else { return nil }
        if try seek() { return [] }
        if run.channel.now >= savedAt + Self.saveInterval { try save() }
        guard var span, !span.isRead else {
            guard open.isEmpty else { return nil }
            try beginNextPartition()
            return []
        }
        guard open.isEmpty || open.count < window.messages && openBytes < window.bytes else {
            return nil
        }
        let start = span.offset
        let page = try span.read(stream, filters, run)
        self.span = span
        if let end = page.gapEnd { run.countGap(from: start, to: end, in: stream, filters) }
        let incarnation = incarnation(of: span)
        var messages = page.messages.filter { !isCopied($0) }
        for index in messages.indices {
            messages[index].id.incarnation = incarnation
            messages[index].id.partition = run.partition
            open.insert(messages[index].id.sequence)
            openBytes += messages[index].byteCount
        }
        return messages
    }

    func finish(_ receipts: [QueueReceipt]) {
        for receipt in receipts {
            open.remove(receipt.sequence)
            openBytes -= receipt.byteCount
        }
    }

    func save() throws(QueueError) {
        guard let old = stored, let span else { return }
        savedAt = run.channel.now
        offsets[span.partition] = open.min() ?? span.offset
        let new = StreamCursor(stream.layout, offsets: offsets)
        guard new != old else { return }
        stored = try StreamFeeder.propose(
            .advance(from: old, insert: []), new, run.queue, run.epoch)
    }

    private func seek() throws(QueueError) -> Bool {
        guard var reader = seeker, reader.isSeeking,
            let read = reader.nextRead(now: run.channel.messageTime)
        else { return false }
        reader.receive(try StreamPartitions(stream, run.channel).read(read)) { _ in .skipped }
        offsets = reader.cursor.offsets
        seeker = reader
        return true
    }

    private func beginNextPartition() throws(QueueError) {
        try save()
        if let next = partitions.popFirst() {
            span = StreamSpan(partition: next, offset: offsets[next], end: ends[next])
        } else if let cursor = stored {
            _ = try StreamFeeder.propose(.close, cursor, run.queue, run.epoch)
            stored = nil
        }
    }

    /// The same for every owner. The end distinguishes it from that of an earlier handover.
    private func incarnation(of span: StreamSpan) -> UInt64 {
        let queue = run.incarnation &+ run.record.idOffset
        let text = "\(queue) \(stream.number) \(span.partition) \(span.end)"
        return BucketHash.hash(Array(text.utf8)) >> 1
    }
}
