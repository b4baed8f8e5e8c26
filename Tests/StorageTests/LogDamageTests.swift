import Base
import Glibc
import KV
import RangeSimulation
import TestKit
import Testing

@Suite("A corrupt entry log")
struct LogDamageTests {
    static let identity = EntryLogTests.identity

    /// Creates a directory on a real disk with a log of two segments.
    private static func folder() throws -> (TemporaryDirectory, FileDisk) {
        let directory = try TemporaryDirectory()
        let disk = FileDisk(folder: directory.path)
        for first in [1, 4] as [UInt64] {
            let (log, _) = try EntryLog.open(disk, as: identity)
            let batch = LogBatch()
            if first == 1 { batch.setVote(EntryLogTests.vote(1), of: EntryLogTests.range) }
            try log.append([batch, EntryLogTests.batch(from: first, term: 1, [1, 2, 3])])
            try log.close()
        }
        return (directory, disk)
    }

    /// After a failed fsync, the kernel may treat data that is only in memory as written. The test
    /// detects the rewrite with a sparse file: rewriting fills the hole.
    @Test("the tail of a log is rewritten before a start relies on it")
    func writesAnew() throws {
        let directory = try TemporaryDirectory()
        let disk = FileDisk(folder: directory.path)
        let path = disk.path(of: 1)
        let size = 1 << 20
        let file = try OpenFile(path, for: .creating)
        try file.truncate(to: size)
        try disk.truncate(1, to: size)
        var metadata = stat()
        let code = stat(path, &metadata)
        #expect(code == 0)
        #expect(Int(metadata.st_size) == size && Int(metadata.st_blocks) * 512 >= size)
    }

    @Test("a log on real files returns what was written")
    func files() throws {
        let (directory, disk) = try Self.folder()
        let (_, recovery) = try EntryLog.open(disk, as: Self.identity)
        #expect(recovery.damage.isEmpty && recovery.cut == nil)
        #expect(EntryLogTests.values(recovery) == [[1], [2], [3], [1], [2], [3]])
        withExtendedLifetime(directory) {}
    }

    @Test(
        "a removed segment is unlisted at once, and its file is deleted soon or at the next start")
    func removed() throws {
        let (directory, disk) = try Self.folder()
        func names() throws -> [String] { try Directory.names(in: directory.path) }
        try disk.remove(1)
        #expect(try disk.segments() == [2])
        #expect(try Patience.waits { try names().count == 1 })
        try Directory.move(file: disk.path(of: 2), to: disk.path(of: 2) + ".removed")
        let next = FileDisk(folder: directory.path)
        #expect(try next.segments().isEmpty)
        #expect(try Patience.waits { try names().isEmpty })
        withExtendedLifetime(next) {}
    }

    @Test("a truncated or missing segment is reported")
    func truncated() throws {
        let (directory, disk) = try Self.folder()
        let size = try disk.read(1).count
        // Truncate at a group boundary, where the segment by itself still looks valid.
        try disk.truncate(1, to: size - 21)
        var recovery = try EntryLog.inspect(disk, as: Self.identity)
        #expect(recovery.damage.map(\.path) == [disk.path(of: 1)])
        #expect(recovery.ranges.map(\.isDamaged) == [true])
        try disk.remove(1)
        recovery = try EntryLog.inspect(disk, as: Self.identity)
        #expect(recovery.damage.count == 1 && recovery.ranges.map(\.isDamaged) == [true])
        #expect(recovery.ranges.map(\.firstIndex) == [4])
        withExtendedLifetime(directory) {}
    }

    @Test("corruption is reported at every start until the replica is removed")
    func staysDamaged() throws {
        let disk = SimulatedDisk(seed: 1)
        let log = try EntryLogTests.filled(disk)
        let batch = LogBatch()
        batch.compact(EntryLogTests.range, through: LogPosition(index: 5, term: 1))
        try log.append([batch])
        try log.close()
        // Corrupt the last group, which could have contained a vote.
        disk.flipBit((try disk.read(1).count - 30) * 8, of: 1)
        for _ in 0..<3 {
            let (log, recovery) = try EntryLog.open(disk, as: Self.identity)
            #expect(recovery.ranges.map(\.isDamaged) == [true])
            try log.close()
        }
        let (last, _) = try EntryLog.open(disk, as: Self.identity)
        batch.removeAll()
        batch.remove(EntryLogTests.range, replica: 1)
        batch.setVote(EntryLogTests.vote(2, replica: 2), of: EntryLogTests.range)
        try last.append([batch])
        try last.removeCovered()
        let recovery = try EntryLog.inspect(disk, as: Self.identity)
        #expect(recovery.damage.isEmpty && recovery.ranges.map(\.isDamaged) == [false])
    }

    @Test("logs from another node or a later release are rejected")
    func refused() throws {
        let disk = SimulatedDisk(seed: 1)
        _ = try EntryLogTests.filled(disk)
        let other = LogIdentity(cluster: ClusterID(high: 1, low: 2), node: NodeID(4))
        let error = #expect(throws: StoreError.self) { try EntryLog.open(disk, as: other) }
        #expect(error?.kind == .foreign)
        // The lowest byte of the format version: 1 becomes 3.
        disk.flipBit(11 * 8 + 1, of: 1)
        let newer = #expect(throws: StoreError.self) { try EntryLog.open(disk, as: Self.identity) }
        #expect(newer?.kind == .newerFormat && newer?.problem.contains("version 3") == true)
    }

    @Test("a full disk is reported as full, and synced entries are kept")
    func full() throws {
        let disk = SimulatedDisk(seed: 1)
        let log = try EntryLogTests.filled(disk)
        disk.capacity = 600
        let error = #expect(throws: StoreError.self) {
            for index in 6... as PartialRangeFrom<UInt64> {
                try log.append([EntryLogTests.batch(from: index, term: 1, [9])])
                try log.sync()
            }
        }
        #expect(error?.kind == .full)
        disk.restart()
        disk.capacity = .max
        let (_, recovery) = try EntryLog.open(disk, as: Self.identity)
        #expect(recovery.damage.isEmpty && EntryLogTests.values(recovery).count > 5)
    }
}
