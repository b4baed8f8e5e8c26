import Base
import Inbox
import Policy
import Queues
import Sinks

/// The messages that the new source of a `SinkHandover` got while the old one worked too, as far as
/// the old one gives them to this partition. The new source keeps them until the handover ends, so
/// the next owner finds the same.
///
/// Confined to the partition's thread, and bounded by its share of the node's credit. A message
/// that does not fit is sent twice.
struct HandoverCopies {
    /// Both copies of a message come from one record, so even their times are equal.
    private struct Fingerprint: Hashable {
        let time: WallTime
        let names: UInt64
        let payload: UInt64

        init(_ message: SinkMessage) {
            time = message.id.time
            names = BucketHash.hash(
                Array([message.clientID, message.topic, message.properties].joined(separator: [0])))
            payload = BucketHash.hash(message.payload)
        }
    }

    /// The memory of an entry of `counts`, with the table's free space.
    private static let entryBytes = 64

    private let run: PartitionRun
    private let position: SinkPosition
    private let stream: StoredStream
    /// A publisher may send equal messages within a millisecond.
    private var counts: [Fingerprint: Int] = [:]
    /// What is yet to be read.
    private var spans: [StreamSpan] = []
    private var queues: [(queue: ManagedQueue, next: UInt64, last: UInt64)] = []

    /// With `isUndone`, these are the copies of the earlier handover that this one undoes.
    init(
        _ handover: SinkHandover, isUndone: Bool, _ stream: StoredStream, _ position: SinkPosition,
        _ run: PartitionRun
    ) {
        self.run = run
        self.position = position
        self.stream = stream
        if handover.leavesStream, !isUndone {
            queues = run.record.queues.enumerated().map {
                (
                    ManagedQueue($1, run.channel), handover.queueStarts[$0] + 1,
                    handover.queueEnds[$0]
                )
            }
        } else {
            let bounds =
                isUndone
                ? zip(handover.undoneStarts, handover.undoneEnds)
                : zip(handover.streamStarts, handover.streamEnds)
            spans = bounds.enumerated().map { StreamSpan(partition: $0, offset: $1.0, end: $1.1) }
        }
    }

    /// Reads one page. Returns false if there is none left.
    mutating func load() throws(QueueError) -> Bool {
        let isFull = counts.count * Self.entryBytes >= run.environment.creditShare
        spans.removeAll { isFull || $0.isRead }
        queues.removeAll { isFull || $0.next == 0 || $0.next > $0.last }
        if let (queue, next, last) = queues.first {
            let page = try queue.read(from: next, limit: StreamLimits.pageMessages)
            queues[0].next = page.next
            for (sequence, message) in page.entries where sequence <= last && readsKey(of: message)
            {
                counts[Fingerprint(message), default: 0] += 1
            }
            return true
        }
        guard !spans.isEmpty else { return false }
        for message in try spans[0].read(stream, position.filters, run).messages
        where run.record.partition(of: message.topic) == run.partition {
            counts[Fingerprint(message), default: 0] += 1
        }
        return true
    }

    /// Returns whether the new source has a copy of this message. Each copy counts once.
    mutating func take(_ message: SinkMessage) -> Bool {
        let key = Fingerprint(message)
        guard let count = counts[key] else { return false }
        CoverageMark.sinkSkipsCopy.reach()
        counts[key] = count > 1 ? count - 1 : nil
        return true
    }

    private func readsKey(of message: SinkMessage) -> Bool {
        message.topic.withUnsafeBytes {
            let key = StreamLayout.key(of: $0, level: stream.keyLevel)
            return position.reads(SinkQueueID.partition(of: key, among: stream.partitions))
        }
    }
}
