import Base

/// Decides when a `Carrier` takes the loops, and when it gives them back.
///
/// The carrier may be busy for 70 % of the time, and for 5 ms in a row. It keeps a backlog, which
/// grows while it works and shrinks while it waits:
/// ```
///   backlog:  ___/\___/\/\____/\  /\/ <- limit: release
///   carrier:     #    # #     # ## ##       #: busy
/// ```
/// One rule thus covers a burst, a storm of handshakes and one long turn. The loops return after a
/// second in which their threads together have used less than 70 % of a core.
///
/// Owned by the carrier's thread. Times and CPU clocks are arguments.
package struct CarrierPolicy {
    private static var busyTenthsMax: UInt64 { 7 }
    /// The longest time for which some loops may keep the others waiting, in nanoseconds.
    package static var burstMax: UInt64 { 5_000_000 }
    private static var backlogMax: UInt64 { burstMax * (10 - busyTenthsMax) }
    /// A round of this many nanoseconds counts without its CPU time: a call may have blocked.
    private static var blockedMin: UInt64 { 100_000_000 }
    /// How often the carrier reads its CPU clock, which takes a system call, in nanoseconds.
    private static var readingGap: UInt64 { 10_000_000 }
    /// The least time between two attempts to carry.
    package static var reviewTime: Duration { .seconds(1) }
    /// The loops stay released for this many times the length of a long round. Rounds that stall
    /// them then take too little of the time to show in a 99th percentile.
    private static var holdFactor: UInt64 { 200 }
    package static var holdMax: Duration { .seconds(30) }
    /// The length of each phase of `CarrierMode.alternating`.
    private static var alternation: Duration { .milliseconds(3) }

    private let isAlternating: Bool
    /// In tenths of a nanosecond, at most `backlogMax`.
    private var backlog: UInt64 = 0
    /// The time up to which `backlog` is current.
    private var countedUntil = Instant.zero
    private var carriedSince = Instant.zero
    private var roundStart = Instant.zero
    /// The carrier's CPU clock shortly before the backlog began to grow.
    private var reading = (cpu: UInt64(0), at: Instant.zero)

    package init(_ mode: CarrierMode) { isAlternating = mode == .alternating }

    /// The time over which the load of released loops is measured, at least.
    package var holdMin: Duration { isAlternating ? Self.alternation : Self.reviewTime }

    /// The longest time for which the carrier may sleep.
    package var sleepMax: Duration? { isAlternating ? Self.alternation : nil }

    /// Whether to carry loops whose threads have used `cpu` nanoseconds in the last `span`.
    package func isLight(cpu: UInt64, in span: Duration) -> Bool {
        isAlternating || cpu < UInt64(span.nanoseconds) / 10 * Self.busyTenthsMax
    }

    package mutating func beginCarrying(at now: Instant, cpu: UInt64) {
        backlog = 0
        countedUntil = now
        carriedSince = now
        reading = (cpu, now)
    }

    /// Records that the carrier has waited since its last turn.
    package mutating func beginRound(at now: Instant, cpu: () -> UInt64) {
        backlog -= min(backlog, now.nanoseconds(since: countedUntil) &* Self.busyTenthsMax)
        countedUntil = now
        roundStart = now
        if backlog == 0, now.nanoseconds(since: reading.at) >= Self.readingGap {
            reading = (cpu(), now)
        }
    }

    /// Records that the carrier has worked until `now`. If it must release the loops, returns for
    /// how long.
    package mutating func recordWork(until now: Instant, cpu: () -> UInt64) -> Duration? {
        if isAlternating { return now < carriedSince + Self.alternation ? nil : Self.alternation }
        let busy = now.nanoseconds(since: exchange(&countedUntil, with: now))
        backlog = min(backlog &+ busy &* (10 - Self.busyTenthsMax), Self.backlogMax)
        guard backlog == Self.backlogMax else { return nil }
        let round = now.nanoseconds(since: roundStart)
        // A carrier that has only waited for a core is not overloaded.
        let used = round < Self.blockedMin ? cpu() &- reading.cpu : round
        guard used >= Self.burstMax else { return nil }
        let stall = min(round, used)
        return min(max(.nanoseconds(stall &* Self.holdFactor), Self.reviewTime), Self.holdMax)
    }
}
