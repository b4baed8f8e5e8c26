import Base
import KV
import RangeSimulation
import TestKit
import Testing

@Suite("The entry log")
struct EntryLogTests {
    static let identity = LogIdentity(cluster: ClusterID(high: 1, low: 2), node: NodeID(3))
    static let range = RangeID(store: .inbox, number: 7)

    static func vote(_ term: UInt64, replica: UInt64 = 1) -> StoredVote {
        StoredVote(replica: replica, term: term, vote: replica, commit: 0)
    }

    /// A batch of one-byte entries that all have the same term.
    static func batch(from first: UInt64, term: UInt64, _ values: [UInt8]) -> LogBatch {
        let batch = LogBatch()
        batch.beginEntries(of: range, at: first)
        for value in values { batch.appendEntry(term: term, kind: 1, [value].span.bytes) }
        return batch
    }

    /// A log with a vote in term 1 and the entries 1 to `count`.
    static func filled(_ disk: SimulatedDisk, count: Int = 5) throws -> EntryLog {
        let (log, _) = try EntryLog.open(disk, as: identity)
        let batch = LogBatch()
        batch.setVote(vote(1), of: range)
        try log.append([batch, self.batch(from: 1, term: 1, (1...count).map { UInt8($0) })])
        try log.sync()
        return log
    }

    static func values(_ recovery: LogRecovery) -> [[UInt8]] {
        recovery.ranges.flatMap { $0.entries.map(\.bytes) }
    }

    @Test("synced entries survive a power failure")
    func survives() throws {
        let disk = SimulatedDisk(seed: 1)
        _ = try Self.filled(disk)
        disk.restart()
        let (_, recovery) = try EntryLog.open(disk, as: Self.identity)
        #expect(recovery.damage.isEmpty)
        #expect(recovery.ranges.map(\.vote) == [Self.vote(1)])
        #expect(Self.values(recovery) == [[1], [2], [3], [4], [5]])
    }

    @Test("appending at an existing index replaces the tail")
    func replacesTail() throws {
        let disk = SimulatedDisk(seed: 1)
        let log = try Self.filled(disk)
        try log.append([Self.batch(from: 4, term: 2, [40])])
        let recovery = try EntryLog.inspect(disk, as: Self.identity)
        #expect(Self.values(recovery) == [[1], [2], [3], [40]])
        #expect(recovery.ranges.map { $0.entries.map(\.term) } == [[1, 1, 1, 2]])
    }

    @Test("a segment is deleted only when the state store covers all its entries")
    func removal() throws {
        let disk = SimulatedDisk(seed: 1)
        var log = try Self.filled(disk)
        (log, _) = try EntryLog.open(disk, as: Self.identity)
        try log.append([Self.batch(from: 6, term: 1, [6])])
        #expect(log.segmentCount == 2 && log.rangesPinningOldest == [Self.range])
        let batch = LogBatch()
        batch.compact(Self.range, through: LogPosition(index: 4, term: 1))
        try log.append([batch])
        #expect(try log.removeCovered() == 0)
        batch.removeAll()
        batch.compact(Self.range, through: LogPosition(index: 5, term: 1))
        try log.append([batch])
        #expect(try log.removeCovered() == 1)
        disk.restart()
        let (_, recovery) = try EntryLog.open(disk, as: Self.identity)
        #expect(recovery.damage.isEmpty && Self.values(recovery) == [[6]])
    }

    @Test("a removed replica's entries are dropped, and its ID is remembered")
    func removedReplica() throws {
        let disk = SimulatedDisk(seed: 1)
        let log = try Self.filled(disk)
        let batch = LogBatch()
        let end = LogPosition(index: 5, term: 2)
        batch.remove(Self.range, replica: 1, applied: end)
        try log.append([batch])
        // The first open reads the removal record. The second reads the next segment's summary.
        for _ in 0..<2 {
            let (_, recovery) = try EntryLog.open(disk, as: Self.identity)
            #expect(recovery.ranges.isEmpty && recovery.removed == [Self.range: 1])
            #expect(recovery.ends == [Self.range: end])
        }
    }

    @Test("a log continues after a snapshot's position")
    func reset() throws {
        let disk = SimulatedDisk(seed: 1)
        let log = try Self.filled(disk)
        let batch = LogBatch()
        batch.reset(Self.range, to: LogPosition(index: 90, term: 4))
        try log.append([batch, Self.batch(from: 91, term: 4, [91])])
        let recovery = try EntryLog.inspect(disk, as: Self.identity)
        #expect(recovery.ranges.map(\.firstIndex) == [91] && Self.values(recovery) == [[91]])
    }

    @Test(
        "a segment header torn by a power failure is not reported as corruption", arguments: 0...55)
    func cutHead(size: Int) throws {
        let disk = SimulatedDisk(seed: 1)
        _ = try Self.filled(disk)
        let newest = disk.segments().last ?? 0
        let whole = try disk.read(newest)
        // The copied header has the wrong segment number, but none of these prefixes is long enough
        // to include the checksum.
        try disk.create(newest + 1, beginningWith: Array(whole.prefix(size)), reserve: 0)
        let recovery = try EntryLog.inspect(disk, as: Self.identity)
        #expect(recovery.damage.isEmpty && recovery.cut != nil)
        #expect(Self.values(recovery).count == 5)
    }

    @Test("every bit flip in a cleanly closed log is detected", arguments: Seed.series(4))
    func flippedBits(seed: Seed) throws {
        var random = seed.random()
        let disk = SimulatedDisk(seed: seed.value)
        let first = try Self.filled(disk)
        try first.close()
        let (second, _) = try EntryLog.open(disk, as: Self.identity)
        try second.append([Self.batch(from: 6, term: 1, [6, 7])])
        try second.close()
        for segment in disk.segments() {
            let size = try disk.read(segment).count
            for _ in 0..<300 {
                let bit = random.below(size * 8)
                disk.flipBit(bit, of: segment)
                defer { disk.flipBit(bit, of: segment) }
                do throws(StoreError) {
                    let recovery = try EntryLog.inspect(disk, as: Self.identity)
                    #expect(!recovery.damage.isEmpty, "bit \(bit) of segment \(segment)")
                    let isAnyWhole = recovery.ranges.contains { !$0.isDamaged }
                    #expect(!isAnyWhole, "bit \(bit) of segment \(segment)")
                } catch {
                    // The flipped bit was in the format version.
                    #expect(error.kind == .newerFormat)
                }
            }
        }
    }
}
