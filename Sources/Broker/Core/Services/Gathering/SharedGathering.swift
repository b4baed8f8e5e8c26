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
        var reads: UInt64 = 0
        var pings: UInt64 = 0

        func since(_ earlier: Input) -> Input {
            Input(
                arrivals: arrivals &- earlier.arrivals, senders: senders &- earlier.senders,
                briefConnections: briefConnections &- earlier.briefConnections,
                reads: reads &- earlier.reads, pings: pings &- earlier.pings)
        }
    }

    /// Each is the instant until which something holds.
    enum Period: Int, CaseIterable {
        /// No worker uses the automatic interval.
        case lowLatency
        /// The workers of this node use it, or those of another node.
        case gathering, peerGathering
        /// Many clients of this node cause many writes.
        case storing
        /// The other nodes need no further `GatheringNotice` of that kind.
        case lowLatencyNotice, gatheringNotice
    }

    private let ends = AtomicCells(count: Period.allCases.count)
    private let input = AtomicCells(count: 5)

    func holds(_ period: Period, at now: Instant) -> Bool {
        now.nanoseconds < ends.load(period.rawValue)
    }

    /// Never shortens the period.
    func extend(_ period: Period, until end: Instant) {
        ends.publish(period.rawValue, max(ends.load(period.rawValue), end.nanoseconds))
    }

    func end(_ period: Period) { ends.publish(period.rawValue, 0) }

    /// Whether a worker of any node uses the automatic interval.
    func isAnyGathering(at now: Instant) -> Bool {
        holds(.gathering, at: now) || holds(.peerGathering, at: now)
    }

    /// Ends the automatic interval, and forbids it until `end`.
    func requireLowLatency(until end: Instant) {
        extend(.lowLatency, until: end)
        endGathering()
    }

    func endGathering() {
        end(.gathering)
        end(.peerGathering)
        // The peers must hear at once when this node gathers again.
        end(.gatheringNotice)
    }

    /// Adds a worker's window, and returns the totals.
    func add(_ window: Input) -> Input {
        Input(
            arrivals: input.add(0, window.arrivals) &+ window.arrivals,
            senders: input.add(1, window.senders) &+ window.senders,
            briefConnections: input.add(2, window.briefConnections) &+ window.briefConnections,
            reads: input.add(3, window.reads) &+ window.reads,
            pings: input.add(4, window.pings) &+ window.pings)
    }
}
