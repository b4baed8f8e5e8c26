import Base
import Foundation
import KV
import TestKit
import Testing

@Suite("Applied state on a faulty disk")
struct RocksDamageTests {
    /// Writes three checkpoints. Returns the store's contents after each, preceded by the empty
    /// state.
    private static func fill(_ path: String) throws -> [[[UInt8]]] {
        let store = try RocksStateStore(path)
        var states: [[[UInt8]]] = [[]]
        for round in 0..<3 as Range<UInt8> {
            try store.ingest { writer in
                for key in 0..<250 as Range<UInt8> {
                    let value = (0..<40).map { $0 &* 7 &+ key &+ round }
                    writer.put([key, 1].span.bytes, value.span.bytes)
                }
            }
            states.append(try store.all(.all, ScanLimits(bytesMax: 1 << 20, rowsMax: 1_000)))
        }
        return states
    }

    @Test("rows that are far apart are looked up, and not reached by stepping")
    func sparseRows() {
        let prefix = [UInt8](repeating: 0, count: 10)
        #expect(RocksStateStore.areSequential((0..<20).map { prefix + [0, $0] }))
        #expect(!RocksStateStore.areSequential((0..<20).map { prefix + [$0, 0] }))
    }

    @Test("a bit flip in any file causes an error or is harmless", arguments: Seed.series(2))
    func flippedBits(seed: Seed) throws {
        let directory = try TemporaryDirectory()
        let original = directory.file("state")
        let states = try Self.fill(original)
        var random = seed.random()
        var found = 0
        let names = try FileManager.default.contentsOfDirectory(atPath: original).sorted()
            .filter { $0.hasSuffix(".sst") || $0.hasPrefix("MANIFEST") || $0 == "CURRENT" }
        #expect(names.count == 5)
        for name in names {
            let bytes = try FileBytes.read(original + "/" + name)
            for _ in 0..<25 {
                let copy = directory.file("copy")
                try FileManager.default.copyItem(atPath: original, toPath: copy)
                defer { try? FileManager.default.removeItem(atPath: copy) }
                var damaged = bytes
                let bit = random.below(bytes.count * 8)
                damaged[bit / 8] ^= 1 << UInt8(bit % 8)
                try FileBytes.replace(copy + "/" + name, with: damaged)
                do {
                    let read = try RocksStateStore(copy).all(
                        .all, ScanLimits(bytesMax: 1 << 20, rowsMax: 1_000))
                    // The end of the manifest may be lost, and whole checkpoints with it. The
                    // applied indexes then reveal the loss.
                    let isRight =
                        name.hasPrefix("MANIFEST") ? states.contains(read) : read == states.last
                    #expect(isRight, "bit \(bit) of \(name)")
                } catch {
                    found += 1
                    #expect(error is StoreError)
                }
            }
        }
        #expect(found > 50)
    }

    @Test("an unwritable directory is rejected with its path in the error")
    func readOnly() throws {
        // No user can write under `/proc/self`, not even root.
        let error = #expect(throws: StoreError.self) { try RocksStateStore("/proc/self/state") }
        #expect(error?.path.hasPrefix("/proc/self/state") == true)
        let data = #expect(throws: StoreError.self) {
            try DataDirectory("/proc/self/data", newNode: NodeID(1), process: 1)
        }
        #expect(data?.path == "/proc/self/data")
    }

    @Test("a database cannot be opened by two stores at once")
    func inUse() throws {
        let directory = try TemporaryDirectory()
        let first = try RocksStateStore(directory.file("state"))
        let error = #expect(throws: StoreError.self) {
            try RocksStateStore(directory.file("state"))
        }
        #expect(error?.kind == .inUse)
        withExtendedLifetime(first) {}
    }
}

/// A small, dedicated tmpfs file system. The initializer returns nil if this process may not mount
/// one.
final class SmallDisk {
    let directory: TemporaryDirectory
    var path: String { directory.path }

    /// Skips a test if this process may not mount a file system.
    static let isAvailable = ConditionTrait.enabled(
        if: try SmallDisk(bytes: 1 << 20) != nil, "needs permission to mount a tmpfs")

    init?(bytes: Int, options: String = "") throws {
        directory = try TemporaryDirectory("disk")
        guard Self.run("mount", "-t", "tmpfs", "-o", "size=\(bytes)" + options, "none", path) else {
            return nil
        }
    }

    deinit { _ = Self.run("umount", "-l", path) }

    func remountReadOnly() -> Bool { Self.run("mount", "-o", "remount,ro", path) }

    private static func run(_ arguments: String...) -> Bool {
        let process = Process()
        process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
        process.arguments = arguments
        process.standardError = FileHandle.nullDevice
        guard (try? process.run()) != nil else { return false }
        process.waitUntilExit()
        return process.terminationStatus == 0
    }
}

@Suite("A real disk that is full or read-only", SmallDisk.isAvailable)
struct SmallDiskTests {
    @Test("a full disk is distinguished from other errors, and stored data is kept")
    func full() throws {
        let disk = try #require(try SmallDisk(bytes: 4 << 20))
        let files = FileDisk(folder: disk.path)
        let (log, _) = try EntryLog.open(
            files, as: EntryLogTests.identity, segmentBytesMax: 1 << 20)
        let batch = LogBatch()
        batch.setVote(EntryLogTests.vote(1), of: EntryLogTests.range)
        try log.append([batch])
        var stored: UInt64 = 0
        let entry = [UInt8](repeating: 7, count: 60_000)
        let error = #expect(throws: StoreError.self) {
            while stored < 1_000 {
                batch.removeAll()
                batch.beginEntries(of: EntryLogTests.range, at: stored + 1)
                batch.appendEntry(term: 1, kind: 0, entry.span.bytes)
                try log.append([batch])
                try log.sync()
                stored += 1
            }
        }
        #expect(error?.kind == .full)
        let recovery = try EntryLog.inspect(files, as: EntryLogTests.identity)
        #expect(recovery.damage.isEmpty && recovery.ranges[0].entries.count == Int(stored))
        // Not even an empty store fits.
        let state = #expect(throws: StoreError.self) { try RocksStateStore(disk.path + "/state") }
        #expect(state?.kind == .full)
    }

    @Test("a checkpoint that does not fit changes nothing, and a smaller one succeeds afterwards")
    func fullState() throws {
        let disk = try #require(try SmallDisk(bytes: 4 << 20))
        let store = try RocksStateStore(disk.path + "/state")
        var random = SeededRandom(seed: 1)
        func ingest(_ count: UInt8) throws {
            try store.ingest { writer in
                for key in 0..<count {
                    let value = (0..<50_000).map { _ in UInt8(truncatingIfNeeded: random.next()) }
                    writer.put([key].span.bytes, value.span.bytes)
                }
            }
        }
        try ingest(10)
        let before = try store.get([0])
        for _ in 0..<3 {
            let error = #expect(throws: StoreError.self) { try ingest(200) }
            #expect(error?.kind == .full)
            #expect(try store.get([0]) == before)
        }
        try ingest(12)
        #expect(try store.get([11])?.count == 50_000)
    }

    @Test("a manifest of a later RocksDB is refused with a remedy, and does not count as damage")
    func laterManifest() throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("state")
        #expect(try RocksStateStore(path).stoppingError == nil)
        let name = try #require(try Directory.names(in: path).last { $0.hasPrefix("MANIFEST-") })
        // A whole record (type 1) with an unknown tag, after its masked checksum and its length.
        let record: [UInt8] = [1, 99]
        let sum = Checksum.crc32c(record)
        let masked = (sum >> 15 | sum << 17) &+ 0xA282_EAD8
        let head: [UInt8] = (0..<4).map { UInt8(truncatingIfNeeded: masked >> (8 * $0)) } + [1, 0]
        let manifest = path + "/" + name
        try FileBytes.replace(manifest, with: try FileBytes.read(manifest) + head + record)
        let error = try #require(throws: StoreError.self) { try RocksStateStore(path) }
        #expect(error.kind == .newerFormat)
        #expect(error.problem.hasPrefix("was written by RocksDB "))
        #expect(error.problem.contains("start the build that has written it"))
    }

    @Test("a read-only disk is reported as read-only")
    func readOnly() throws {
        let disk = try #require(try SmallDisk(bytes: 4 << 20))
        try #require(disk.remountReadOnly())
        for path in [disk.path, disk.path + "/data"] {
            let error = #expect(throws: StoreError.self) {
                try DataDirectory(path, newNode: NodeID(1), process: 1)
            }
            #expect(error?.kind == .readOnly)
        }
        let error = #expect(throws: StoreError.self) { try RocksStateStore(disk.path + "/state") }
        #expect(error?.kind == .readOnly)
    }
}
