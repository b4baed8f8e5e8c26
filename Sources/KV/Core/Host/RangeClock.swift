import Base

/// How far a range's time is ahead of this host's clock, or behind it.
///
/// Each entry carries the time of the leader that wrote it, and what ends by that time ends on all
/// replicas. Were a new leader to write its own clock's, one that is ten minutes fast would take
/// ten minutes from every session. So each replica notes how far off the range is, and goes on from
/// there when it leads, leaning towards its own clock by a hundredth of the time that passes.
///
/// ```
///  entries heard: stored time - own clock = lead        leading: own clock + lead, lead -> 0
/// ```
/// What a replica hears after a start may be as old as the time for which its node was off. Until
/// an entry tells of this life of the node, and so is no older, the range is not taken to be
/// behind: a node that was off for days goes on by its own clock, as far as most of the voters'
/// clocks have come too. Owned by a `RangeReplica`.
package struct RangeClock {
    /// Milliseconds.
    private static var leanInterval: UInt64 { 1_000 }
    private static var leanPart: UInt64 { 100 }

    /// Milliseconds from the host's time to the range's.
    private var lead: Int64 = 0
    private var leanedAt = Instant.zero
    /// No entry that comes is older than this life of the node.
    private var isInformed = false
    /// The range's time has been this replica's: other clocks have nothing to add.
    private var hasLed = false

    package init() {}

    /// The range's time for a replica that leads.
    package mutating func time(at now: Instant, _ hostTime: WallTime) -> WallTime {
        lean(to: 0, now)
        return Self.shift(hostTime, by: lead)
    }

    /// What the host's clock shows when the range's time is `time`.
    package func hostTime(at time: WallTime) -> WallTime {
        lead == 0 || time == .distantFuture ? time : Self.shift(time, by: -lead)
    }

    /// Another replica has written an entry at `time`. Of entries that were long on their way, the
    /// one that was fastest counts.
    package mutating func hear(_ time: WallTime, at now: Instant, _ hostTime: WallTime) {
        goOn(from: time, at: now, hostTime)
        if isInformed { lean(to: Self.lead(of: time, hostTime), now) }
    }

    /// The entry at `time` was written in this life of the node, and so was every later one.
    package mutating func hearOwnLife(_ time: WallTime, at now: Instant, _ hostTime: WallTime) {
        if isInformed { return }
        isInformed = true
        (lead, leanedAt) = (Self.lead(of: time, hostTime), now)
    }

    /// The replica leads from now on, behind an entry of `time`. The host's clock is `ownLead`
    /// milliseconds ahead of most of the voters'.
    package mutating func takeOver(
        from time: WallTime, ownLead: UInt64, at now: Instant, _ hostTime: WallTime
    ) {
        let knowsNothing = !isInformed && !hasLed && lead == 0
        if knowsNothing, ownLead > 0 { (lead, leanedAt) = (-Int64(clamping: ownLead), now) }
        hasLed = true
        goOn(from: time, at: now, hostTime)
    }

    /// The range's time has come to `time` at least.
    private mutating func goOn(from time: WallTime, at now: Instant, _ hostTime: WallTime) {
        let least = Self.lead(of: time, hostTime)
        if least > lead { (lead, leanedAt) = (least, now) }
    }

    private mutating func lean(to wanted: Int64, _ now: Instant) {
        let passed = now.nanoseconds(since: leanedAt) / 1_000_000
        guard passed >= Self.leanInterval else { return }
        let step = Int64(clamping: passed / Self.leanPart)
        lead = wanted > lead ? min(wanted, lead + step) : max(wanted, lead - step)
        leanedAt = now
    }

    private static func lead(of time: WallTime, _ hostTime: WallTime) -> Int64 {
        Int64(clamping: time.milliseconds) - Int64(clamping: hostTime.milliseconds)
    }

    private static func shift(_ time: WallTime, by span: Int64) -> WallTime {
        let (sum, overflow) = Int64(clamping: time.milliseconds).addingReportingOverflow(span)
        return overflow ? .distantFuture : WallTime(milliseconds: UInt64(max(0, sum)))
    }
}
