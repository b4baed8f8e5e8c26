/// What a node remembers of its `NodeClock`, and the rule by which the next start counts the
/// downtime.
///
/// | Since the record | The downtime counts as |
/// |---|---|
/// | the machine has not rebooted | the difference of the boot clock, which is exact |
/// | it has, and the wall clock is trusted | the wall clock's difference |
/// | it has, and it is not | the least of the wall clock's difference, uptime, `unprovenMax` |
///
/// Only differences count. The cluster time never catches up with the wall time otherwise, because
/// that would age the data that was stored since the two parted.
package struct ClockRecord: Equatable, Sendable, WireRecord {
    /// The machine's clocks at one moment.
    package struct Reading: Equatable, Sendable {
        /// Identifies the boot to which `now` refers. 0 if it is unknown.
        package var boot: UInt64
        package var now: Instant
        package var wallTime: WallTime
        /// Whether the kernel calls the wall clock synchronized. False if that is unknown.
        package var isSynchronized: Bool

        package init(boot: UInt64, now: Instant, wallTime: WallTime, isSynchronized: Bool = false) {
            self.isSynchronized = isSynchronized
            self.boot = boot
            self.now = now
            self.wallTime = wallTime
        }
    }

    /// When a node trusts the wall clock after a reboot.
    package enum Trust: Sendable {
        /// A single node asks the kernel.
        case ifSynchronized
        /// A member of a cluster leaves it to the voters.
        case byVote

        package init(isAlone: Bool) { self = isAlone ? .ifSynchronized : .byVote }
    }

    /// Milliseconds. The uptime proves nothing if the disk has moved to another machine.
    package static let unprovenMax: Int64 = 600_000
    /// A running node renews its record at this interval.
    package static let saveInterval = Duration.seconds(60)
    /// The most milliseconds by which a record is older than a power failure.
    package static var ageMax: Int64 { 2 * saveInterval.nanoseconds / 1_000_000 }

    private var reading: Reading
    private var time: WallTime
    private var confirmed = WallTime.zero
    private var messageLead: Int64 = 0

    package init(_ clock: NodeClock, _ reading: Reading) {
        self.reading = reading
        time = clock.clusterTime(at: reading.now)
        confirmed = clock.confirmedTime
        messageLead = clock.messageTime(at: reading.now).lead(over: time)
    }

    /// Stands in for a missing record, as after an upgrade. `stored` are the last times of the
    /// node's ranges. They may have been behind the wall time, so they prove no downtime.
    package init(estimatedFrom stored: ClosedRange<WallTime>, at wallTime: WallTime) {
        let last = min(stored.upperBound, wallTime)
        reading = Reading(boot: 0, now: .zero, wallTime: last, isSynchronized: false)
        time = max(last, stored.lowerBound)
        messageLead = last.lead(over: time)
    }

    /// The record of data that is restored at `wallTime`, and whose newest range had reached
    /// `time`. The age of the backup is no downtime.
    package init(restoring time: WallTime, at wallTime: WallTime) {
        reading = Reading(boot: 0, now: .zero, wallTime: wallTime)
        self.time = time
    }

    /// The clock of a node that starts now. `stored` is the latest time of any of its ranges.
    package func resume(at current: Reading, stored: WallTime = .zero, trust: Trust) -> NodeClock {
        var resumed = time.shifted(byMilliseconds: downtime(until: current, trust))
        // After a power failure, the ranges are a little newer than the record.
        if stored.lead(over: time) <= Self.ageMax { resumed = max(resumed, stored) }
        let claim = claim(at: current, over: resumed)
        return NodeClock(
            resumed, at: current.now, confirmed: confirmed, messageLead: messageLead,
            claim: trust == .byVote && !isOfSameBoot(as: current) ? claim : nil,
            isDowntimeOpen: trust == .ifSynchronized && awaitsSynchronization(at: current))
    }

    /// Counts the downtime on a running node, once its wall clock has become synchronized.
    package func countLate(on clock: NodeClock, at current: Reading) {
        let claim = claim(at: current, over: clock.steadyTime(at: current.now))
        if claim.basis == .synchronized { clock.settle(lateDowntime: claim.lead) }
    }

    private func claim(at current: Reading, over steadyTime: WallTime) -> DowntimeClaim {
        DowntimeClaim(
            lead: time.lead(over: steadyTime) + wallSpan(until: current), basis: basis(of: current))
    }

    /// Whether the machine has rebooted, and its time service has not caught up yet.
    package func awaitsSynchronization(at current: Reading) -> Bool {
        !isOfSameBoot(as: current) && reading.isSynchronized && !current.isSynchronized
    }

    /// The milliseconds by which the wall clock has moved more than the counted downtime.
    package func uncounted(until current: Reading, trust: Trust = .byVote) -> Int64 {
        wallSpan(until: current) - downtime(until: current, trust)
    }

    package func isOfSameBoot(as current: Reading) -> Bool {
        reading.boot != 0 && reading.boot == current.boot && reading.now <= current.now
    }

    private func wallSpan(until current: Reading) -> Int64 {
        current.wallTime.lead(over: reading.wallTime)
    }

    /// A difference needs a right clock at both ends. A clock that is synchronized only now may
    /// have been set by any amount.
    private func basis(of current: Reading) -> DowntimeClaim.Basis {
        guard wallSpan(until: current) >= 0 else { return .contradicted }
        guard current.isSynchronized else { return .unconfirmed }
        return reading.isSynchronized ? .synchronized : .contradicted
    }

    private func downtime(until current: Reading, _ trust: Trust = .byVote) -> Int64 {
        let uptime = Int64(current.now.nanoseconds / 1_000_000)
        if isOfSameBoot(as: current) { return uptime - Int64(reading.now.nanoseconds / 1_000_000) }
        let span = max(0, wallSpan(until: current))
        let isTrusted =
            trust == .ifSynchronized && basis(of: current) == .synchronized
        return isTrusted ? span : min(span, uptime, Self.unprovenMax)
    }

    /// Milliseconds. A smaller drift waits for the next regular save, so jitter causes no writes.
    private static var driftMax: UInt64 { 1_000 }

    /// Whether `newer` says something that does not follow from this record.
    package func isSuperseded(by newer: ClockRecord) -> Bool {
        let drift = newer.time.lead(over: time) - downtime(until: newer.reading)
        return newer.reading.now >= reading.now + Self.saveInterval
            || drift.magnitude > Self.driftMax
            || newer.reading.isSynchronized != reading.isSynchronized
            || newer.reading.boot != 0 && uncounted(until: newer.reading).magnitude > Self.driftMax
    }

    package static var blank: Self { Self(restoring: .zero, at: .zero) }

    package mutating func code(_ wire: inout Wire) { code(&wire, hasStatus: true) }

    /// `hasStatus` says whether the record has the byte for `Reading.isSynchronized`.
    package mutating func code(_ wire: inout Wire, hasStatus: Bool) {
        wire.field(&reading.boot)
        wire.field(&reading.now)
        wire.field(&reading.wallTime)
        wire.field(&time)
        wire.field(&confirmed)
        var lead = UInt64(bitPattern: messageLead)
        wire.field(&lead)
        messageLead = Int64(bitPattern: lead)
        var status: UInt8 = reading.isSynchronized ? 1 : 0
        if hasStatus { wire.field(&status) }
        reading.isSynchronized = hasStatus && status == 1
    }
}
