import Base

/// What the `WakeUpPolicy`s of a node's workers tell each other. Any worker may use it.
///
/// Races are harmless: they move an instant by a window, or repeat a notice.
final class SharedGathering: Sendable {
    /// The input of all workers so far. The counts wrap around.
    struct Input {
        var arrivals: UInt64 = 0
        var senders: UInt64 = 0
        var briefConnections: UInt64 = 0

        func since(_ earlier: Input) -> Input {
            Input(
                arrivals: arrivals &- earlier.arrivals, senders: senders &- earlier.senders,
                briefConnections: briefConnections &- earlier.briefConnections)
        }
    }

    /// Each is the instant until which something holds.
    enum Period: Int, CaseIterable {
        /// No worker uses the automatic interval.
        case lowLatency
        /// The workers of this node use it, or those of another node.
        case gathering, peerGathering
        /// The other nodes need no further `GatheringNotice` of that kind.
        case lowLatencyNotice, gatheringNotice
    }

    private let ends = AtomicCells(count: Period.allCases.count)
    private let input = AtomicCells(count: 3)

    func holds(_ period: Period, at now: Instant) -> Bool {
        now.nanoseconds < ends.load(period.rawValue)
    }

    /// Never shortens the period.
    func extend(_ period: Period, until end: Instant) {
        ends.publish(period.rawValue, max(ends.load(period.rawValue), end.nanoseconds))
    }

    func end(_ period: Period) { ends.publish(period.rawValue, 0) }

    /// Adds a worker's window, and returns the totals.
    func add(_ window: Input) -> Input {
        Input(
            arrivals: input.add(0, window.arrivals) &+ window.arrivals,
            senders: input.add(1, window.senders) &+ window.senders,
            briefConnections: input.add(2, window.briefConnections) &+ window.briefConnections)
    }
}
