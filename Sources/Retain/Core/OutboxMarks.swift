import Base
import RangeAPI

/// The sequence number of the latest message that each outbox has retained in one range.
///
/// An outbox retains its messages one at a time. However, a former leader of the outbox's range may
/// still have an old message in flight after the new leader has retained that message again,
/// followed by newer ones. The stale message must not overwrite a newer one.
///
/// This state is replicated. A mark is kept for at least `RetainLimits.marksMilliseconds`, unless
/// more than `RetainLimits.marksMax` other outboxes have retained a message since.
///
/// ```
///  recent since u64 | count u16, marks | count u16, older marks
///  mark: identity u64 | origin u64 | sequence u64
/// ```
struct OutboxMarks {
    private typealias Marks = [UInt64: (origin: UInt64, sequence: UInt64)]

    private var recent: Marks = [:]
    private var older: Marks = [:]
    private var since: UInt64 = 0

    /// Whether marks may have been evicted before their time.
    var hasOverflowed: Bool { older.count >= RetainLimits.marksMax }

    /// Whether this very message is the outbox's latest.
    func isLatest(_ source: OutboxSource) -> Bool {
        guard let last = recent[source.identity] ?? older[source.identity] else { return false }
        return (source.origin, source.sequence) == last
    }

    /// Returns true if a later message of the same outbox has already been applied. Otherwise
    /// records this message as the latest.
    mutating func isSuperseded(_ source: OutboxSource, at time: WallTime) -> Bool {
        if recent.count >= RetainLimits.marksMax
            || time.milliseconds >= since + RetainLimits.marksMilliseconds
        {
            older = recent
            recent = [:]
            since = time.milliseconds
        }
        if let last = recent[source.identity] ?? older[source.identity],
            (source.origin, source.sequence) < last
        {
            return true
        }
        recent[source.identity] = (source.origin, source.sequence)
        return false
    }

    var isEmpty: Bool { recent.isEmpty && older.isEmpty }

    /// Sorts the marks, so that all replicas produce the same bytes.
    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: since)
        for marks in [recent, older] {
            writer.append(bigEndian: UInt16(truncatingIfNeeded: marks.count))
            for (identity, last) in marks.sorted(by: { $0.key < $1.key }) {
                OutboxSource(identity: identity, origin: last.origin, sequence: last.sequence)
                    .encode(into: &writer)
            }
        }
    }

    init() {}

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        if reader.isAtEnd { return }
        since = try reader.readUInt64(bytes)
        recent = try Self.marks(bytes, &reader)
        older = try Self.marks(bytes, &reader)
    }

    private static func marks(
        _ bytes: RawSpan, _ reader: inout ByteReader
    ) throws(ByteShortage) -> Marks {
        var marks: Marks = [:]
        for _ in 0..<(try reader.readUInt16(bytes)) {
            let source = try OutboxSource(bytes, &reader)
            marks[source.identity] = (source.origin, source.sequence)
        }
        return marks
    }
}
