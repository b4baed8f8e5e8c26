import Base

/// Decides whether an idle loop pauses briefly to batch events before it sleeps on its sockets.
///
/// Waking a thread costs more than handling a small message. When many connections send often, more
/// events arrive soon, and one wake-up can serve several of them:
///
/// ```
///   event -> wake, turn, sleep    event -> wake, turn, sleep    ...
///   event -> wake, turn, pause    event  event  -> turn, pause  ...    two events per pause
/// ```
/// A pause is sized so that two events are expected during it. Up to four connections never make
/// the loop pause, however often they send, because they may be waiting for its responses. The loop
/// also skips the pause if one more poll finds work. A loop with at least `largeLoopConnectionsMin`
/// connections pauses longer: each event is for a different client and finds the CPU caches cold,
/// and the network latency to such clients far exceeds any pause.
///
/// A pause adds latency, so by default the loop pauses only while `CPUShortage` reports a shortage.
///
/// Owned by one loop. The longest pause is `LoopOptions.gatherMax`, or `largeLoopPauseFactor` times
/// that.
package struct Gathering {
    /// The interval, in nanoseconds, at which the event rate is measured.
    static let window = 1_000_000
    /// A shorter pause is not worth its system call.
    static let pauseMin = 20_000
    /// A loop with at least `largeLoopConnectionsMin` connections pauses `largeLoopPauseFactor`
    /// times longer.
    static let largeLoopConnectionsMin = 1_000
    static let largeLoopPauseFactor = 3

    /// The longest pause, or 0 to disable pausing. All durations here are in nanoseconds.
    private let pauseMax: Int
    /// The indices of the last four distinct connections that were read.
    private var recent: (Int32, Int32, Int32, Int32) = (-1, -1, -1, -1)
    /// The number of reads since `since` from connections that were not in `recent`.
    private var reads = 0
    private var since: Instant
    private var pause = 0
    /// Nil if the loop pauses whatever its CPU use.
    private var shortage: CPUShortage?

    package init(now: Instant, pauseMax: Duration, isUnconditional: Bool) {
        since = now
        shortage = isUnconditional ? nil : CPUShortage()
        self.pauseMax = Int(clamping: pauseMax.nanoseconds)
    }

    /// Records a read from a connection.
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

    /// Returns how many nanoseconds a loop with this many connections should pause, or 0 for no
    /// pause. `cpuTime` returns the thread's CPU time in nanoseconds. It is called only at event
    /// rates that allow a pause.
    package mutating func pause(now: Instant, connections: Int, cpuTime: () -> UInt64) -> Int {
        let passed = Int(clamping: now.nanoseconds(since: since))
        if passed >= Self.window {
            let wanted = reads == 0 ? 0 : 2 * passed / reads
            pause = wanted >= Self.pauseMin && wanted <= pauseMax ? wanted : 0
            if pause > 0, shortage?.update(now: now, cpuTime: cpuTime) == false { pause = 0 }
            (reads, since) = (0, now)
        }
        return connections < Self.largeLoopConnectionsMin
            ? pause : pause * Self.largeLoopPauseFactor
    }
}
