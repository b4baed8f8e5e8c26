import Base

/// Whether a loop that has nothing to do lets events gather before it sleeps on its sockets.
///
/// To wake a thread costs more than to handle a small message. Where many connections send often,
/// the next events are near, and one wake-up serves several:
///
/// ```
///  event -> wake, turn, sleep    event -> wake, turn, sleep    ...
///  event -> wake, turn, pause    event  event  -> turn, pause  ...    two are expected in a pause
/// ```
/// Up to four connections never make the loop pause, however often they send: they may be waiting
/// for its answers. Nor does a loop that finds something to do when it looks once more. A loop that
/// serves a fleet pauses longer: each of its events is another client's, which finds the caches
/// cold, and the way to such clients takes far longer than any pause. Owned by one loop; the
/// longest pause is `LoopOptions.gatherMax`, or `fleetFactor` times that.
package struct Gathering {
    /// How often the pace is taken.
    static let window = 1_000_000
    /// A shorter pause is not worth its system call.
    static let pauseMin = 20_000
    /// Connections of a loop that make a fleet, and how many times longer its pauses are.
    static let fleetMin = 1_000
    static let fleetFactor = 3

    /// The longest pause, in nanoseconds like all that follows; 0 for none at all.
    private let pauseMax: Int
    /// Who was read last.
    private var recent: (Int32, Int32, Int32, Int32) = (-1, -1, -1, -1)
    /// Reads from others than those since `since`.
    private var reads = 0
    private var since: Instant
    private var pause = 0

    package init(now: Instant, pauseMax: Duration) {
        since = now
        self.pauseMax = Int(clamping: pauseMax.nanoseconds)
    }

    /// A connection has sent something.
    @inline(__always)
    package mutating func note(_ connection: Int32) {
        if connection == recent.0 || connection == recent.1 || connection == recent.2
            || connection == recent.3
        {
            return
        }
        recent = (connection, recent.0, recent.1, recent.2)
        reads &+= 1
    }

    /// How long a loop with so many connections lets events gather, 0 if not at all.
    package mutating func pause(now: Instant, connections: Int) -> Int {
        let passed = Int(clamping: now.nanoseconds(since: since))
        if passed >= Self.window {
            let wanted = reads == 0 ? 0 : 2 * passed / reads
            pause = wanted >= Self.pauseMin && wanted <= pauseMax ? wanted : 0
            (reads, since) = (0, now)
        }
        return connections < Self.fleetMin ? pause : pause * Self.fleetFactor
    }
}
