import Base
import Inbox
import Policy
import Queues
import Sinks

/// Reads what the two sources of a `SinkHandover` got while both worked, as far as the old one
/// gives it to this partition. It reads the new source first, and then the old one.
///
/// Confined to the partition's thread, and bounded by its share of the node's credit.
struct HandoverOverlap {
    var copies: HandoverCopies
    private let run: PartitionRun
    private let position: SinkPosition
    private let stream: StoredStream
    private let isStreamOld: Bool
    /// What is yet to be read.
    private var spans: [StreamSpan]
    private var queues: [(queue: ManagedQueue, next: UInt64, last: UInt64)]

    /// With `isUndone`, this is the overlap of the earlier handover that this one undoes.
    init(
        _ handover: SinkHandover, isUndone: Bool, _ stream: StoredStream, _ position: SinkPosition,
        _ run: PartitionRun
    ) {
        self.run = run
        self.position = position
        self.stream = stream
        copies = HandoverCopies(bytesMax: run.environment.creditShare)
        isStreamOld = handover.leavesStream && !isUndone
        let bounds =
            isUndone
            ? zip(handover.undoneStarts, handover.undoneEnds)
            : zip(handover.streamStarts, handover.streamEnds)
        spans = bounds.enumerated().map { StreamSpan(partition: $0, offset: $1.0, end: $1.1) }
        if isStreamOld { spans.removeAll { !position.reads($0.partition) } }
        let partitions = isStreamOld ? Array(0..<run.record.partitions) : [run.partition]
        queues = partitions.map { partition in
            let queue = ManagedQueue(run.record.queues[partition], run.channel)
            let start = handover.queueStarts[partition]
            // The record no longer says where the overlap of an undone handover began.
            return isUndone ? (queue, 1, start) : (queue, start + 1, handover.queueEnds[partition])
        }
    }

    /// Reads one page. Returns false if there is none left.
    mutating func load() throws(QueueError) -> Bool {
        if !copies.isFull, let page = try readPage(ofStream: !isStreamOld) {
            for (_, message) in page where comesFromOldSource(message) { copies.addCopy(message) }
            return true
        }
        guard !copies.isEmpty, let page = try readPage(ofStream: isStreamOld) else { return false }
        for (sequence, message) in page { copies.addOriginal(message, at: sequence) }
        return true
    }

    private mutating func readPage(ofStream: Bool) throws(QueueError)
        -> [(sequence: UInt64, message: SinkMessage)]?
    {
        if ofStream {
            spans.removeAll(where: \.isRead)
            guard !spans.isEmpty else { return nil }
            let page = try spans[0].read(stream, position.filters, run)
            return page.messages.map { ($0.id.sequence, $0) }
        }
        queues.removeAll { $0.next == 0 || $0.next > $0.last }
        guard let (queue, next, last) = queues.first else { return nil }
        let page = try queue.read(from: next, limit: StreamLimits.pageMessages)
        queues[0].next = page.next
        return page.entries.filter { $0.sequence <= last }
    }

    /// Whether the old source gives this partition the topic of a message.
    private func comesFromOldSource(_ message: SinkMessage) -> Bool {
        guard isStreamOld else { return run.record.partition(of: message.topic) == run.partition }
        return message.topic.withUnsafeBytes {
            let key = StreamLayout.key(of: $0, level: stream.keyLevel)
            return position.reads(SinkQueueID.partition(of: key, among: stream.partitions))
        }
    }
}
