import Base
import Foundation
import KV
import Testing

@Suite("The ballast of a data directory", SmallDisk.isAvailable)
struct BallastTests {
    private static let mebibyte: UInt64 = 1 << 20

    @Test(
        "it takes at most a fifth of the space above the reserve, however often it grows",
        arguments: [(10, 0), (96, 16), (700, 128)] as [(Int, UInt64)])
    func grows(diskMebibytes: Int, expected: UInt64) throws {
        let disk = try #require(try SmallDisk(bytes: diskMebibytes << 20))
        let ballast = Ballast(in: disk.path)
        for _ in 0..<3 {
            let free = try Directory.space(at: disk.path).available
            ballast.grow(freeBytes: free, reserveBytes: 16 * Self.mebibyte)
        }
        #expect(ballast.bytes == expected * Self.mebibyte)
    }

    @Test("it is deleted only when a write lacks room")
    func makesRoom() throws {
        let disk = try #require(try SmallDisk(bytes: 16 << 20))
        let ballast = Ballast(in: disk.path)
        ballast.grow(freeBytes: 40 * Self.mebibyte, reserveBytes: 0)
        #expect(ballast.makeRoom(for: 8 * Self.mebibyte) && ballast.bytes > 0)
        #expect(ballast.makeRoom(for: 9 * Self.mebibyte) && ballast.bytes == 0)
        #expect(!ballast.makeRoom(for: 17 * Self.mebibyte))
    }

    @Test("a directory opens without a free byte, unless another process holds it")
    func opens() throws {
        let disk = try #require(try SmallDisk(bytes: 32 << 20))
        let path = disk.path + "/data"
        var first: DataDirectory? = try DataDirectory(path, newNode: NodeID(1), process: 1)
        first?.ballast.grow(freeBytes: 60 * Self.mebibyte, reserveBytes: 0)
        try disk.fill()
        #expect(throws: StoreError.self) { try DataDirectory(path, newNode: NodeID(1), process: 2) }
        #expect(first?.ballast.bytes == 12 * Self.mebibyte)
        first = nil
        let second = try DataDirectory(path, newNode: NodeID(1), process: 2)
        #expect(second.identity.epoch == LivenessEpoch(2) && second.ballast.bytes == 0)
    }

    @Test("without a ballast, a directory takes the room of an unfinished compaction")
    func opensWithoutBallast() throws {
        let disk = try #require(try SmallDisk(bytes: 32 << 20))
        let path = disk.path + "/data"
        _ = try DataDirectory(path, newNode: NodeID(1), process: 1)
        let (key, value): ([UInt8], [UInt8]) = ([1], [2])
        try RocksStateStore(path + "/state").ingest { $0.put(key.span.bytes, value.span.bytes) }
        let unfinished = path + "/state/000999.sst"
        try Data(count: 16 << 20).write(to: URL(fileURLWithPath: unfinished))
        try disk.fill()
        let directory = try DataDirectory(path, newNode: NodeID(1), process: 2)
        #expect(!FileBytes.exists(unfinished))
        #expect(try RocksStateStore(directory.statePath).get(key) == value)
    }
}

extension SmallDisk {
    var filler: String { path + "/filler" }

    /// Takes all free space, as another program would.
    func fill() throws {
        let free = Int(try Directory.space(at: path).available)
        try Data(count: free).write(to: URL(fileURLWithPath: filler))
    }
}
