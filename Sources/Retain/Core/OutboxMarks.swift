import Base
import RangeAPI

/// The sequence number of the latest message that each outbox has retained in one range.
///
/// An outbox retains its messages one at a time. However, a former leader of the outbox's range may
/// still have an old message in flight after the new leader has retained that message again,
/// followed by newer ones. The stale message must not overwrite a newer one.
///
/// This state is replicated. A mark is kept for at least `RetainLimits.marksSeconds`, unless
/// more than `RetainLimits.marksMax` other outboxes have retained a message since.
///
/// An entry of the table is: identity u64 | origin u64 | sequence u64.
struct OutboxMarks {
    private var marks = RecentTable<UInt64, (origin: UInt64, sequence: UInt64)>()

    /// Whether marks may have been evicted before their time.
    var hasOverflowed: Bool { marks.olderCount >= RetainLimits.marksMax }

    /// Whether this very message is the outbox's latest.
    func isLatest(_ source: OutboxSource) -> Bool {
        guard let last = marks[source.identity] else { return false }
        return (source.origin, source.sequence) == last
    }

    /// Returns true if a later message of the same outbox has already been applied. Otherwise
    /// records this message as the latest.
    mutating func isSuperseded(_ source: OutboxSource, at time: WallTime) -> Bool {
        marks.advance(
            to: time, periodSeconds: RetainLimits.marksSeconds, countMax: RetainLimits.marksMax)
        if let last = marks[source.identity], (source.origin, source.sequence) < last {
            return true
        }
        marks[source.identity] = (source.origin, source.sequence)
        return false
    }

    var isEmpty: Bool { marks.isEmpty }

    func encode(into writer: inout ByteWriter) {
        marks.encode(into: &writer) { identity, last, writer in
            OutboxSource(identity: identity, origin: last.origin, sequence: last.sequence)
                .encode(into: &writer)
        }
    }

    init() {}

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        marks = try RecentTable(bytes, &reader) { bytes, reader throws(ByteShortage) in
            let source = try OutboxSource(bytes, &reader)
            return (source.identity, (source.origin, source.sequence))
        }
    }
}
