import Base
import EventLoops

/// The file `memory`: what a node remembers about the time and about its peers' logs.
///
/// ```
///   version u8 | `ClockRecord` | `LogWitness` | checksum u32
/// ```
/// Version 1 lacks the kernel's status in the record.
///
/// A node can start without it, so a damaged file is ignored, and so is a failed write. The cluster
/// loop reviews it, and a thread of its own writes it.
package final class NodeMemory: Sendable {
    /// The milliseconds by which the wall clock has moved more than the counted downtime, and
    /// whether that proves that the clock was set.
    package typealias Uncounted = (milliseconds: Int64, isJump: Bool)

    private struct Contents: WireRecord {
        var record: ClockRecord
        var witness = LogWitness()

        static var blank: Self { Self(record: .blank) }

        mutating func code(_ wire: inout Wire) {
            var version: UInt8 = 2
            wire.field(&version)
            wire.require(version == 1 || version == 2)
            record.code(&wire, hasStatus: version == 2)
            wire.field(&witness)
        }
    }

    static let name = "memory"
    /// How long a start waits for the machine's time service after a reboot, and how often it asks.
    private static let synchronizationWait = Duration.seconds(10)
    private static let synchronizationPoll = Duration.milliseconds(100)
    /// How long dates wait for it. A machine may have lost its time service for good.
    private static let dateWait = Duration.seconds(600)

    package let clock: NodeClock
    private let datesWaitUntil: Instant
    /// As of the last process.
    package let witness: LogWitness
    /// As of the start, until `takeUncounted` has returned it.
    private let uncounted: Guarded<Uncounted?>
    private let lastRecord: ClockRecord?
    private let path: String
    private let outdatedReports = AtomicCells(count: 1)
    private let latest = Guarded<Contents?>(nil)
    private let writer = BlockingPool(threadCount: 1, queueLimit: 2)

    init(_ directory: DataDirectory, _ states: [AppliedState], _ recovery: LogRecovery) {
        path = directory.path + "/" + Self.name
        let stored = (try? FileBytes.read(path, limit: 1 << 20)).flatMap(Self.decode)
        let reading = Self.awaitSynchronization(since: stored?.record)
        let times = recovery.lastTimes(after: states)
        // A member of a cluster learns the time from the others.
        let isAlone = states.allSatisfy(\.members.isAlone)
        let estimate = times.map { ClockRecord(estimatedFrom: $0, at: reading.wallTime) }
        let record = stored?.record ?? (isAlone ? estimate : nil)
        let trust = ClockRecord.Trust(isAlone: isAlone)
        clock =
            record?.resume(at: reading, stored: times?.upperBound ?? .zero, trust: trust)
            ?? NodeClock(reading.wallTime, at: reading.now)
        clock.isDateInDoubt = record?.awaitsSynchronization(at: reading) == true
        datesWaitUntil = reading.now + Self.dateWait
        witness = stored?.witness ?? LogWitness()
        lastRecord = record
        uncounted = Guarded(
            record.map {
                ($0.uncounted(until: reading, trust: trust), $0.isOfSameBoot(as: reading))
            })
    }

    /// Returns a value once, when no more downtime can be counted.
    package func takeUncounted(isClustered: Bool) -> Uncounted? {
        guard let late = clock.lateDowntime, clock.isSynchronized || !isClustered,
            let first = uncounted.withLock({ $0.take() })
        else { return nil }
        guard !first.isJump, first.milliseconds > 0 else { return first }
        return (max(0, first.milliseconds - late - clock.clusterLead), false)
    }

    /// Call at every tick. See `NodeClock.lateDowntime`.
    func countLateDowntime(isClustered: Bool) {
        guard clock.lateDowntime == nil else { return }
        // Other nodes may learn the cluster time from this one at any moment.
        if isClustered { return clock.settle(lateDowntime: 0) }
        lastRecord?.countLate(on: clock, at: Clocks.reading)
    }

    /// Downtime can only be counted before anything new is stored, and clients are quick.
    private static func awaitSynchronization(since record: ClockRecord?) -> ClockRecord.Reading {
        var reading = Clocks.reading
        let deadline = reading.now + synchronizationWait
        while record?.awaitsSynchronization(at: reading) == true, reading.now < deadline {
            BlockingPool.pause(synchronizationPoll)
            reading = Clocks.reading
        }
        return reading
    }

    /// Gives a restored directory the record of its backup, which has no status of the kernel.
    static func create(in directory: DataDirectory, _ record: ClockRecord) {
        write(Contents(record: record), to: directory.path + "/" + name)
    }

    deinit { writer.stop() }

    /// Call about once a second.
    func review(_ witness: LogWitness, isClustered: Bool) {
        if clock.isDateInDoubt {
            let reading = Clocks.reading
            clock.isDateInDoubt = !reading.isSynchronized && reading.now < datesWaitUntil
        }
        guard clock.isSynchronized || !isClustered else { return }
        let record = ClockRecord(clock, Clocks.reading)
        latest.withLock { latest in
            latest?.witness = witness
            let contents = Contents(record: record, witness: witness)
            if let latest, !latest.record.isSuperseded(by: record) { return }
            if writer.submit({ [path] in Self.write(contents, to: path) }) { latest = contents }
        }
    }

    /// Returns whether this is the first report that the directory is an old copy.
    func recordOutdated() -> Bool { outdatedReports.add(0, 1) == 0 }

    func stop() {
        writer.stop()
        guard let witness = latest.withLock({ $0.take() })?.witness else { return }
        let record = ClockRecord(clock, Clocks.reading)
        Self.write(Contents(record: record, witness: witness), to: path)
    }

    private static func write(_ contents: Contents, to path: String) {
        let bytes = contents.encoded
        try? FileBytes.replace(path, with: bytes + Wire.encode(Checksum.crc32c(bytes).write))
    }

    private static func decode(_ stored: [UInt8]) -> Contents? {
        Wire.decode(stored) { wire in
            let contents = Contents.read(from: &wire)
            let checksum = UInt32.read(from: &wire)
            wire.require(checksum == Checksum.crc32c(Array(stored.dropLast(4))))
            return contents
        }
    }
}
