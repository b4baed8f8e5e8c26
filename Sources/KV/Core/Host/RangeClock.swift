import Base

/// Tracks the offset between a range's time and this host's steady time (`NodeClock`).
///
/// Each entry carries the time of the leader that wrote it, and whatever expires by that time
/// expires on all replicas. If a new leader wrote its own clock's time, a clock that is ten minutes
/// fast would shorten every session by ten minutes. Each replica therefore tracks the range's
/// offset and continues from it when it becomes leader. The leader slews towards the cluster time
/// by 1 % of the elapsed time. It gains at most `gainMax`, which delayed entries may have cost.
///
/// ```
///   following: entry time - own clock = lead        leading: own clock + lead
/// ```
/// The entries that a replica receives after a restart may be as old as the node's downtime. The
/// range is therefore not assumed to be behind until an entry mentions this node's current epoch,
/// which proves that the entry is recent. A node that was down for days continues from the
/// time that `PeerClocks` estimates. Owned by a
/// `RangeReplica`.
package struct RangeClock: WireRecord {
    /// Milliseconds.
    private static var slewInterval: UInt64 { 1_000 }
    private static var slewDivisor: UInt64 { 100 }
    private static var gainMax: Int64 { 10_000 }
    /// The milliseconds by which an election delays an entry.
    private static var entryDelays: ClosedRange<Int64> { 250...5_000 }

    /// The range time minus the host time, in milliseconds.
    private var lead: Int64 = 0
    private var slewedAt = Instant.zero
    /// True once all further entries are known to be newer than the start of this node's epoch.
    private var isInformed = false
    /// True once this replica has been leader and set the range time. Other clocks then add no
    /// information.
    private var hasLed = false
    /// When this replica first applied an entry or became leader.
    private var activeSince = Instant.distantFuture
    /// The most milliseconds by which the entry that informed this replica was delayed. A pause or
    /// a partition can hold it for as long as the replica has waited for it.
    private var delayMax: Int64 = 0

    package init() {}

    /// The milliseconds that the cluster time can gain within `span`, while it catches up with the
    /// lag that a new leader keeps. A slew that is due may have begun two intervals earlier.
    package static func gain(within span: UInt64) -> UInt64 {
        min((span + 2 * slewInterval) / slewDivisor, UInt64(entryDelays.lowerBound))
    }

    /// The current range time, for a replica that is the leader. `clusterLead` is nil for `system`,
    /// which sets the cluster time.
    package mutating func time(
        at now: Instant, _ hostTime: WallTime, clusterLead: @autoclosure () -> Int64? = 0
    ) -> WallTime {
        if now.nanoseconds(since: slewedAt) >= Self.slewInterval * 1_000_000 {
            let wanted = clusterLead() ?? (lead <= Self.gainMax ? 0 : lead)
            slew(to: wanted &- lead <= Self.gainMax ? wanted : lead, now)
        }
        return Self.shift(hostTime, by: lead)
    }

    /// Converts a range time to the host's clock.
    package func hostTime(at time: WallTime) -> WallTime {
        lead == 0 || time == .distantFuture ? time : Self.shift(time, by: -lead)
    }

    /// Observes an entry that another replica wrote at `time`. Among delayed entries, the one with
    /// the least delay determines the offset.
    package mutating func hear(_ time: WallTime, at now: Instant, _ hostTime: WallTime) {
        advance(from: time, at: now, hostTime)
        if isInformed { slew(to: Self.lead(of: time, hostTime), now) }
    }

    /// Records that the entry at `time`, and so every later one, was written during this node's
    /// current epoch.
    package mutating func observeOwnEpoch(_ time: WallTime, at now: Instant, _ hostTime: WallTime) {
        if isInformed { return }
        isInformed = true
        let waited = now.nanoseconds(since: min(activeSince, now)) / 1_000_000
        delayMax = Self.entryDelays.upperBound + Int64(waited)
        let observed = Self.lead(of: time, hostTime)
        // A former leader applies its own last entries only after the next election.
        if hasLed, (0...delayMax).contains(lead &- observed) { return }
        (lead, slewedAt) = (observed, now)
    }

    /// Called when the replica becomes leader after an entry written at `time`. The host's clock is
    /// `ownLead` milliseconds ahead of the cluster time.
    package mutating func takeOver(
        from time: WallTime, ownLead: Int64, at now: Instant, _ hostTime: WallTime
    ) {
        // Old entries have shown no more than a lower bound.
        if !isInformed, !hasLed {
            lead = lead > 0 ? max(lead, -ownLead) : -ownLead
            slewedAt = now
        }
        // The only entry that has informed this replica may have been delayed. If that explains the
        // distance to the majority's clocks, follow them: the range's time would otherwise go back.
        let majority = -ownLead
        let lag = majority &- lead
        if isInformed, !hasLed, lag >= Self.entryDelays.lowerBound, lag <= delayMax {
            (lead, slewedAt) = (majority, now)
        }
        hasLed = true
        advance(from: time, at: now, hostTime)
    }

    /// Raises the offset, if needed, so that the range time is at least `time`.
    private mutating func advance(from time: WallTime, at now: Instant, _ hostTime: WallTime) {
        activeSince = min(activeSince, now)
        let least = Self.lead(of: time, hostTime)
        if least > lead { (lead, slewedAt) = (least, now) }
    }

    private mutating func slew(to wanted: Int64, _ now: Instant) {
        let passed = now.nanoseconds(since: slewedAt) / 1_000_000
        guard passed >= Self.slewInterval else { return }
        let step = Int64(clamping: passed / Self.slewDivisor)
        lead = wanted > lead ? min(wanted, lead + step) : max(wanted, lead - step)
        slewedAt = now
    }

    private static func lead(of time: WallTime, _ hostTime: WallTime) -> Int64 {
        Int64(clamping: time.milliseconds) - Int64(clamping: hostTime.milliseconds)
    }

    private static func shift(_ time: WallTime, by span: Int64) -> WallTime {
        let (sum, overflow) = Int64(clamping: time.milliseconds).addingReportingOverflow(span)
        return overflow ? .distantFuture : WallTime(milliseconds: UInt64(max(0, sum)))
    }

    package static var blank: Self { Self() }

    /// Layout: lead i64, time of the last slew u64, active since u64, longest delay i64, flags u8.
    /// Valid only within one process.
    package mutating func code(_ wire: inout Wire) {
        wire.signed(&lead)
        wire.field(&slewedAt)
        wire.field(&activeSince)
        wire.signed(&delayMax)
        let flags = wire.flags()
        wire.flag(&isInformed, flags[1])
        wire.flag(&hasLed, flags[2])
    }
}
