import Base

/// Measures the time from a leader's append of an entry until the entry is committed and on the
/// leader's disk.
///
/// Owned by a `RangeGroup`. The marks ascend by index, and there are at most `marksMax`.
package struct CommitTimer {
    /// Entries beyond this many marks join the newest mark, which overstates their latency.
    private static let marksMax = 256

    /// The entries after the previous mark, up to `index`, were appended at `time`.
    private var marks: [(index: UInt64, time: Instant)] = []
    /// The index up to which entries have been recorded.
    private var recorded: UInt64 = 0

    package init() {}

    /// Notes a leader's progress, and records each entry that has been applied since the last call.
    package mutating func advance(
        last: UInt64, applied: UInt64, now: Instant, into histogram: inout LatencyHistogram
    ) {
        if last > marks.last?.index ?? recorded {
            let time = marks.count < Self.marksMax ? now : marks.removeLast().time
            marks.append((last, time))
        }
        while let mark = marks.first, recorded < applied {
            let end = min(mark.index, applied)
            histogram.record(nanoseconds: now.nanoseconds(since: mark.time), count: end - recorded)
            recorded = end
            if end == mark.index { marks.removeFirst() }
        }
    }

    /// Forgets the entries up to `last`, because the replica is not the leader.
    package mutating func reset(last: UInt64) {
        if !marks.isEmpty { marks = [] }
        recorded = last
    }
}
