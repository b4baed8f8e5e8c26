/// The time by which sessions, messages and wills expire. Setting the system clock never changes
/// it.
///
/// ```
///   boot clock + origin = steady time + clusterLead = cluster time + messageLead = message time
/// ```
/// Cluster time is the time of the `system` range. It begins as wall time, and then counts only
/// time that has certainly passed, and downtime that a trusted clock has measured. `ClockRecord`
/// carries it over a restart. A time that leaves the broker is wall time instead.
///
/// Shared by all threads of a node. All leads are in milliseconds.
@usableFromInline
package final class NodeClock: Sendable {
    private enum Cell: Int, CaseIterable {
        case clusterLead, confirmed, isSynchronized, hasLeads, lowLead, highLead
        case hasMajorityLead, majorityLead, lateDowntime, isDateInDoubt
    }

    /// The value of `Cell.lateDowntime` until it is settled.
    private static var undecided: UInt64 { .max }

    private let firstOrigin: Int64
    /// Not zero only on a standalone node whose ranges an earlier release has run ahead of its
    /// messages.
    package let messageLead: Int64
    /// Set on a member of a cluster whose machine has rebooted.
    package let claim: DowntimeClaim?
    private let cells = AtomicCells(count: Cell.allCases.count)

    package init(
        _ time: WallTime, at now: Instant, confirmed: WallTime = .zero, messageLead: Int64 = 0,
        claim: DowntimeClaim? = nil, isDowntimeOpen: Bool = false
    ) {
        self.claim = claim
        firstOrigin = time.lead(over: Self.time(at: now, origin: 0))
        if isDowntimeOpen { cells.publish(Cell.lateDowntime.rawValue, Self.undecided) }
        self.messageLead = messageLead
        cells.publish(Cell.confirmed.rawValue, confirmed.milliseconds)
    }

    /// The steady time at which the machine booted. It may be before 1970.
    package var origin: Int64 { firstOrigin + (lateDowntime ?? 0) }

    /// The milliseconds of downtime that a single node has counted after its start. Nil while it
    /// may still do so.
    package var lateDowntime: Int64? {
        let value = cells.acquire(Cell.lateDowntime.rawValue)
        return value == Self.undecided ? nil : Int64(value)
    }

    /// Only the first call has an effect. Whoever is about to store something calls it with 0,
    /// because that would otherwise age by a downtime that came before it.
    package func settle(lateDowntime milliseconds: Int64) {
        var expected = Self.undecided
        _ = cells.exchange(
            Cell.lateDowntime.rawValue, expected: &expected, desired: UInt64(max(0, milliseconds)))
    }

    /// Whether the machine has rebooted, and its time service has not confirmed the wall clock yet.
    /// A range without other voters publishes no message for a date meanwhile.
    package var isDateInDoubt: Bool {
        get { cells.acquire(Cell.isDateInDoubt.rawValue) != 0 }
        set { cells.publish(Cell.isDateInDoubt.rawValue, newValue ? 1 : 0) }
    }

    @inlinable
    package static func time(at now: Instant, origin: Int64) -> WallTime {
        WallTime(milliseconds: now.nanoseconds / 1_000_000 &+ UInt64(truncatingIfNeeded: origin))
    }

    package func steadyTime(at now: Instant) -> WallTime { Self.time(at: now, origin: origin) }

    package func clusterTime(at now: Instant) -> WallTime {
        steadyTime(at: now).shifted(byMilliseconds: clusterLead)
    }

    package func messageTime(at now: Instant) -> WallTime {
        clusterTime(at: now).shifted(byMilliseconds: isSynchronized ? 0 : messageLead)
    }

    package var clusterLead: Int64 { Int64(bitPattern: cells.load(Cell.clusterLead.rawValue)) }

    /// Whether this process has learned the cluster time from a leader of `system`.
    package var isSynchronized: Bool { cells.acquire(Cell.isSynchronized.rawValue) != 0 }

    /// The last time that a leader of `system` has told this node, in any process.
    package var confirmedTime: WallTime {
        WallTime(milliseconds: cells.load(Cell.confirmed.rawValue))
    }

    package func synchronize(lead: Int64, confirmed: WallTime) {
        cells.publish(Cell.clusterLead.rawValue, UInt64(bitPattern: lead))
        cells.publish(Cell.confirmed.rawValue, confirmed.milliseconds)
        cells.publish(Cell.isSynchronized.rawValue, 1)
    }

    /// The leads of wall time over steady time that no majority of the nodes contradicts. Nil with
    /// fewer than three known clocks.
    package var plausibleWallLeads: ClosedRange<Int64>? {
        get {
            guard cells.acquire(Cell.hasLeads.rawValue) != 0 else { return nil }
            // The two may be of successive updates.
            let low = Int64(bitPattern: cells.load(Cell.lowLead.rawValue))
            let high = Int64(bitPattern: cells.load(Cell.highLead.rawValue))
            return min(low, high)...max(low, high)
        }
        set {
            if let newValue {
                cells.publish(Cell.lowLead.rawValue, UInt64(bitPattern: newValue.lowerBound))
                cells.publish(Cell.highLead.rawValue, UInt64(bitPattern: newValue.upperBound))
            }
            cells.publish(Cell.hasLeads.rawValue, newValue == nil ? 0 : 1)
        }
    }

    /// Milliseconds. The peers' times include network delay, so a smaller difference does not show
    /// that this node's clock is wrong.
    private static var wallErrorMax: UInt64 { 5_000 }

    /// This node's wall time, or the median of all nodes if that is more than five seconds away.
    package func plausible(_ wallTime: WallTime, at now: Instant) -> WallTime {
        guard let leads = plausibleWallLeads else { return wallTime }
        let own = wallTime.lead(over: steadyTime(at: now))
        let correction = min(max(own, leads.lowerBound), leads.upperBound) - own
        return correction.magnitude > Self.wallErrorMax
            ? wallTime.shifted(byMilliseconds: correction) : wallTime
    }

    /// Sets the lead over steady time of the latest wall time that most known clocks have reached.
    /// Nil if no other node's clock is known.
    package func setMajorityWallLead(_ lead: Int64?) {
        if let lead { cells.publish(Cell.majorityLead.rawValue, UInt64(bitPattern: lead)) }
        cells.publish(Cell.hasMajorityLead.rawValue, lead == nil ? 0 : 1)
    }

    /// Like `plausible`, for what must not happen early: of two clocks, the earlier one counts, and
    /// the result is nil while this node knows only its own.
    package func reachedByMajority(_ wallTime: WallTime, at now: Instant) -> WallTime? {
        guard cells.acquire(Cell.hasMajorityLead.rawValue) != 0 else { return nil }
        let lead = Int64(bitPattern: cells.load(Cell.majorityLead.rawValue))
        let reached = steadyTime(at: now).shifted(byMilliseconds: lead)
        return reached.lead(over: wallTime).magnitude > Self.wallErrorMax ? reached : wallTime
    }
}
