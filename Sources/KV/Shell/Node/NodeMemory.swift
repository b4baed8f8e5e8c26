import Base
import EventLoops

/// The file `memory`: what a node remembers about the time and about its peers' logs.
///
/// ```
///   version u8 = 1 | `ClockRecord` | `LogWitness` | checksum u32
/// ```
/// A node can start without it, so a damaged file is ignored, and so is a failed write. The cluster
/// loop reviews it, and a thread of its own writes it.
package final class NodeMemory: Sendable {
    private struct Contents {
        var record: ClockRecord
        var witness = LogWitness()
    }

    static let name = "memory"
    private static let version: UInt8 = 1

    package let clock: NodeClock
    /// As of the last process.
    package let witness: LogWitness
    /// The milliseconds by which the wall clock has moved more than the counted downtime, and
    /// whether that proves that the clock was set.
    package let uncounted: (milliseconds: Int64, isJump: Bool)
    private let path: String
    private let outdatedReports = AtomicCells(count: 1)
    private let latest = Guarded<Contents?>(nil)
    private let writer = BlockingPool(threadCount: 1, queueLimit: 2)

    init(_ directory: DataDirectory, _ states: [AppliedState], _ recovery: LogRecovery) {
        path = directory.path + "/" + Self.name
        let stored = (try? FileBytes.read(path, limit: 1 << 20)).flatMap { try? Self.decode($0) }
        let reading = Clocks.reading
        let times = recovery.lastTimes(after: states)
        // A member of a cluster learns the time from the others.
        let isAlone = states.allSatisfy(\.members.isAlone)
        let estimate = times.map { ClockRecord(estimatedFrom: $0, at: reading.wallTime) }
        let record = stored?.record ?? (isAlone ? estimate : nil)
        clock =
            record?.resume(at: reading, stored: times?.upperBound ?? .zero)
            ?? NodeClock(reading.wallTime, at: reading.now)
        witness = stored?.witness ?? LogWitness()
        uncounted = (
            record?.uncounted(until: reading) ?? 0, record?.isOfSameBoot(as: reading) == true
        )
    }

    deinit { writer.stop() }

    /// Call about once a second.
    func review(_ witness: LogWitness, isClustered: Bool) {
        guard clock.isSynchronized || !isClustered else { return }
        let record = ClockRecord(clock, Clocks.reading)
        latest.withLock { latest in
            latest?.witness = witness
            guard latest?.record.isSuperseded(by: record) != false else { return }
            let contents = Contents(record: record, witness: witness)
            if writer.submit({ [path] in Self.write(contents, to: path) }) { latest = contents }
        }
    }

    /// Returns whether this is the first report that the directory is an old copy.
    func recordOutdated() -> Bool { outdatedReports.add(0, 1) == 0 }

    func stop() {
        writer.stop()
        guard let witness = latest.withLock({ $0.take() })?.witness else { return }
        Self.write(Contents(record: ClockRecord(clock, Clocks.reading), witness: witness), to: path)
    }

    private static func write(_ contents: Contents, to path: String) {
        var bytes = ByteWriter(capacity: 256)
        bytes.append(version)
        contents.record.encode(into: &bytes)
        contents.witness.encode(into: &bytes)
        bytes.append(bigEndian: Checksum.crc32c(bytes.array))
        try? FileBytes.replace(path, with: bytes.array)
    }

    private static func decode(_ stored: [UInt8]) throws(ByteShortage) -> Contents {
        let bytes = stored.span.bytes
        var reader = ByteReader(bytes)
        guard try reader.readUInt8(bytes) == version else { throw ByteShortage() }
        let contents = Contents(
            record: try ClockRecord(bytes, reader: &reader),
            witness: try LogWitness(bytes, reader: &reader))
        guard try reader.readUInt32(bytes) == Checksum.crc32c(Array(stored.dropLast(4))) else {
            throw ByteShortage()
        }
        return contents
    }
}
