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
struct OutboxMarks: WireRecord {
    private struct Mark: WireRecord {
        var origin: UInt64 = 0
        var sequence: UInt64 = 0

        static var blank: Self { Self() }

        mutating func code(_ wire: inout Wire) {
            wire.field(&origin)
            wire.field(&sequence)
        }
    }

    /// By the identity of the outbox.
    private var marks = GenerationTable<UInt64, Mark>()

    /// Whether marks may have been evicted before their time.
    var hasOverflowed: Bool { marks.olderCount >= RetainLimits.marksMax }

    /// Whether this very message is the outbox's latest.
    func isLatest(_ source: OutboxSource) -> Bool {
        guard let last = marks[source.identity] else { return false }
        return (source.origin, source.sequence) == (last.origin, last.sequence)
    }

    /// Returns true if a later message of the same outbox has already been applied. Otherwise
    /// records this message as the latest.
    mutating func isSuperseded(_ source: OutboxSource, at time: WallTime) -> Bool {
        marks.advance(
            to: time, periodSeconds: RetainLimits.marksSeconds, countMax: RetainLimits.marksMax)
        if let last = marks[source.identity],
            (source.origin, source.sequence) < (last.origin, last.sequence)
        {
            return true
        }
        marks[source.identity] = Mark(origin: source.origin, sequence: source.sequence)
        return false
    }

    var isEmpty: Bool { marks.isEmpty }

    static var blank: Self { Self() }
    mutating func code(_ wire: inout Wire) { wire.field(&marks) }
}
