/// The sequences of a clean session's `OutboundWindow` that one replay has used.
///
/// Owned by a `StreamSubscription`. The runs ascend, and the window's span bounds their number.
struct SentSequences {
    private var runs: ArraySlice<Range<UInt64>> = []

    /// Adds the sequences from `first` to the window's newest, and forgets finished runs.
    mutating func add(from first: UInt64, in window: borrowing OutboundWindow) {
        guard first < window.next else { return }
        let start = runs.last?.upperBound == first ? runs.removeLast().lowerBound : first
        while let oldest = runs.first, oldest.upperBound <= window.base { runs.removeFirst() }
        runs.append(start..<window.next)
    }

    /// How many of the messages await their PUBACK or PUBREC.
    func unacknowledged(in window: borrowing OutboundWindow) -> UInt32 {
        var count: UInt32 = 0
        for run in runs {
            for sequence in run.clamped(to: window.base..<window.next) {
                let phase = window.phase(of: sequence)
                if phase == .awaitsPuback || phase == .awaitsPubrec { count += 1 }
            }
        }
        return count
    }
}
