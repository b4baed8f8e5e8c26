import Base

/// Decides when a `Carrier` takes the loops, and when it gives them back.
///
/// The carrier keeps a backlog, which grows while it works and shrinks while it waits:
/// ```
///   backlog:  ___/\___/\/\____/\  /\/ <- limit: release
///   carrier:     #    # #     # ## ##       #: busy
/// ```
/// It may thus be busy for 5 ms in a row, and for a share of the time. One rule covers a burst, a
/// storm of handshakes and one long turn.
///
/// Released loops need more CPU, so their load does not show whether they would fit. The carrier
/// tries whenever that load is below `loadMax`. Each failed attempt doubles the wait for the next
/// one, so frequent bursts rarely find the loops carried.
///
/// Owned by the carrier's thread. Times and CPU clocks are arguments. Loads are in thousandths of a
/// core.
package struct CarrierPolicy {
    /// What a nanosecond of work adds to the backlog.
    private static var workWeight: UInt64 { 3 }
    /// What a nanosecond of waiting takes off it while the loops gather, which allows 70 % of work.
    private static var gatheringWeight: UInt64 { 7 }
    /// Otherwise clients may be waiting for each round, so 57 % must do.
    private static var idleWeight: UInt64 { 4 }
    /// The longest time for which some loops may keep the others waiting, in nanoseconds.
    private static var burstMax: UInt64 { 5_000_000 }
    private static var backlogMax: UInt64 { burstMax * workWeight }
    /// A round of this many nanoseconds counts without its CPU time: a call may have blocked.
    private static var blockedMin: UInt64 { 100_000_000 }
    /// How often the carrier reads its CPU clock, which takes a system call, in nanoseconds.
    private static var readingGap: UInt64 { 10_000_000 }
    private static var reviewTime: Duration { .milliseconds(250) }
    /// The loops stay released for this many times the excess of a round over `burstMax`. Rounds
    /// that stall them then take too little of the time to show in a 99th percentile.
    private static var holdFactor: UInt64 { 200 }
    private static var holdMax: Duration { .seconds(30) }
    private static var loadMax: UInt64 { 1_500 }
    /// A load that does not fit is then tried for a few milliseconds in this time.
    private static var backoffMax: Duration { .seconds(8) }
    /// An attempt that ends sooner has failed.
    private static var attemptTime: Duration { .seconds(1) }
    /// The length of each phase of `CarrierMode.alternating`.
    private static var alternation: Duration { .milliseconds(3) }

    private let isAlternating: Bool
    /// At most `backlogMax`.
    private var backlog: UInt64 = 0
    /// The time up to which `backlog` is current.
    private var countedUntil = Instant.zero
    private var carriedSince = Instant.zero
    private var roundStart = Instant.zero
    /// The carrier's CPU clock shortly before the backlog began to grow.
    private var reading = (cpu: UInt64(0), at: Instant.zero)
    /// How long the loops stay released after the last attempt, at least.
    private var backoff = reviewTime

    package init(_ mode: CarrierMode) { isAlternating = mode == .alternating }

    /// The time over which the load of released loops is measured, at least.
    package var holdMin: Duration { isAlternating ? Self.alternation : Self.reviewTime }

    /// The longest time for which the carrier may sleep.
    package var sleepMax: Duration? { isAlternating ? Self.alternation : nil }

    /// Returns whether to carry loops whose threads have used `cpu` nanoseconds in the last `span`.
    package func isLight(cpu: UInt64, in span: Duration) -> Bool {
        isAlternating || cpu / UInt64(max(span.nanoseconds / 1_000, 1)) < Self.loadMax
    }

    package mutating func beginCarrying(at now: Instant, cpu: UInt64) {
        backlog = 0
        countedUntil = now
        carriedSince = now
        reading = (cpu, now)
    }

    /// Records that the carrier has waited since its last turn.
    package mutating func beginRound(at now: Instant, isGathering: Bool, cpu: () -> UInt64) {
        let weight = isGathering ? Self.gatheringWeight : Self.idleWeight
        backlog -= min(backlog, now.nanoseconds(since: countedUntil) &* weight)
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
        backlog = min(backlog &+ busy &* Self.workWeight, Self.backlogMax)
        guard backlog == Self.backlogMax else { return nil }
        let round = now.nanoseconds(since: roundStart)
        // A carrier that has only waited for a core is not overloaded.
        let used = round < Self.blockedMin ? cpu() &- reading.cpu : round
        guard used >= Self.burstMax else { return nil }
        let hasFailed = now < carriedSince + Self.attemptTime
        backoff = hasFailed ? min(backoff * 2, Self.backoffMax) : Self.reviewTime
        let excess = max(min(round, used), Self.burstMax) - Self.burstMax
        return min(backoff + .nanoseconds(excess &* Self.holdFactor), Self.holdMax)
    }
}
