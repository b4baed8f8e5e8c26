/// What a node remembers of its `NodeClock`, and the rule by which the next start counts the
/// downtime.
///
/// | Since the record | The downtime counts as |
/// |---|---|
/// | the machine has not rebooted | the difference of the boot clock, which is exact |
/// | it has, or nobody knows | the least of the wall clock's difference, uptime, `unprovenMax` |
package struct ClockRecord: Equatable, Sendable {
    /// The machine's clocks at one moment.
    package struct Reading: Equatable, Sendable {
        /// Identifies the boot to which `now` refers. 0 if it is unknown.
        package var boot: UInt64
        package var now: Instant
        package var wallTime: WallTime

        package init(boot: UInt64, now: Instant, wallTime: WallTime) {
            self.boot = boot
            self.now = now
            self.wallTime = wallTime
        }
    }

    /// Milliseconds. The uptime proves nothing if the disk has moved to another machine.
    package static let unprovenMax: Int64 = 600_000
    /// A running node renews its record at this interval.
    package static let saveInterval = Duration.seconds(60)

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

    /// Stands in for a missing record, as after a restore or an upgrade. `stored` are the last
    /// times of the node's ranges.
    package init(estimatedFrom stored: ClosedRange<WallTime>, at wallTime: WallTime) {
        let last = min(stored.upperBound, wallTime)
        reading = Reading(boot: 0, now: .zero, wallTime: last)
        time = max(last, stored.lowerBound)
        messageLead = last.lead(over: time)
    }

    /// The clock of a node that starts now. `stored` is the latest time of any of its ranges.
    package func resume(at current: Reading, stored: WallTime = .zero) -> NodeClock {
        var resumed = time.shifted(byMilliseconds: downtime(until: current))
        // After a power failure, the ranges are a little newer than the record.
        if stored.lead(over: time) <= 2 * Self.saveInterval.nanoseconds / 1_000_000 {
            resumed = max(resumed, stored)
        }
        return NodeClock(resumed, at: current.now, confirmed: confirmed, messageLead: messageLead)
    }

    /// The milliseconds by which the wall clock has moved more than the counted downtime.
    package func uncounted(until current: Reading) -> Int64 {
        current.wallTime.lead(over: reading.wallTime) - downtime(until: current)
    }

    package func isOfSameBoot(as current: Reading) -> Bool {
        reading.boot != 0 && reading.boot == current.boot && reading.now <= current.now
    }

    private func downtime(until current: Reading) -> Int64 {
        let uptime = Int64(current.now.nanoseconds / 1_000_000)
        if isOfSameBoot(as: current) { return uptime - Int64(reading.now.nanoseconds / 1_000_000) }
        return max(0, min(current.wallTime.lead(over: reading.wallTime), uptime, Self.unprovenMax))
    }

    /// Milliseconds. A smaller drift waits for the next regular save, so jitter causes no writes.
    private static var driftMax: UInt64 { 1_000 }

    /// Whether `newer` says something that does not follow from this record.
    package func isSuperseded(by newer: ClockRecord) -> Bool {
        let drift = newer.time.lead(over: time) - downtime(until: newer.reading)
        return newer.reading.now >= reading.now + Self.saveInterval
            || drift.magnitude > Self.driftMax
            || newer.reading.boot != 0 && uncounted(until: newer.reading).magnitude > Self.driftMax
    }

    package func encode(into writer: inout ByteWriter) {
        let fields = [
            reading.boot, reading.now.nanoseconds, reading.wallTime.milliseconds, time.milliseconds,
            confirmed.milliseconds, UInt64(bitPattern: messageLead),
        ]
        for field in fields { writer.append(bigEndian: field) }
    }

    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        reading = Reading(
            boot: try reader.readUInt64(bytes),
            now: Instant(nanoseconds: try reader.readUInt64(bytes)),
            wallTime: WallTime(milliseconds: try reader.readUInt64(bytes)))
        time = WallTime(milliseconds: try reader.readUInt64(bytes))
        confirmed = WallTime(milliseconds: try reader.readUInt64(bytes))
        messageLead = Int64(bitPattern: try reader.readUInt64(bytes))
    }
}
