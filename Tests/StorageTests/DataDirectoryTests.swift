import Base
import Foundation
import KV
import TestKit
import Testing

@Suite("The data directory")
struct DataDirectoryTests {
    private static func open(_ path: String) throws(StoreError) -> DataDirectory {
        try DataDirectory(path, newNode: NodeID(5), process: 4_242)
    }

    private static func refusal(_ path: String) -> StoreError? {
        do throws(StoreError) {
            _ = try open(path)
            return nil
        } catch {
            return error
        }
    }

    private static func permissions(_ path: String) throws -> Int {
        let metadata = try FileManager.default.attributesOfItem(atPath: path)
        return try #require(metadata[.posixPermissions] as? Int)
    }

    @Test("a node keeps its ID, and each start gets a new epoch")
    func epochs() throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("data")
        for epoch in 1...3 as ClosedRange<UInt64> {
            let data = try Self.open(path)
            #expect(data.identity.node == NodeID(5))
            #expect(data.identity.epoch == LivenessEpoch(epoch))
        }
        let other = try DataDirectory(path, newNode: NodeID(6), process: 4_242)
        #expect(other.identity.node == NodeID(5))
    }

    @Test("only the owner has access, even if the directory had wider permissions before")
    func permissions() throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("data")
        try FileManager.default.createDirectory(
            atPath: path, withIntermediateDirectories: true, attributes: [.posixPermissions: 0o755])
        _ = try Self.open(path)
        #expect(try Self.permissions(path) == 0o700)
        #expect(try Self.permissions(path + "/log") == 0o700)
        #expect(try Self.permissions(path + "/identity") == 0o600)
    }

    @Test("a second process is rejected with the PID of the lock holder")
    func locked() throws {
        let directory = try TemporaryDirectory()
        let first = try Self.open(directory.file("data"))
        let refusal = Self.refusal(first.path)
        #expect(refusal?.kind == .inUse)
        #expect(refusal?.problem == "is in use by process 4242")
        withExtendedLifetime(first) {}
    }

    @Test("a directory in format 1 opens and is raised to the oldest supported format")
    func olderFormat() throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("data")
        _ = try Self.open(path)
        try directory.write("apus data 1\n", to: "data/format")
        #expect(try Self.open(path).identity.node == NodeID(5))
        #expect(try String(contentsOfFile: path + "/format", encoding: .utf8) == "apus data 9\n")
    }

    @Test("data from a later release, corrupt data and unrelated files are rejected")
    func refused() throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("data")
        _ = try Self.open(path)
        try directory.write("apus data \(DataDirectory.formatVersion + 1)\n", to: "data/format")
        #expect(Self.refusal(path)?.kind == .newerFormat)
        try directory.write("apus data 1\n", to: "data/format")
        let identity = try String(contentsOfFile: path + "/identity", encoding: .utf8)
        try directory.write(identity.replacing("node 5", with: "node 7"), to: "data/identity")
        #expect(Self.refusal(path)?.kind == .corruption)
        try FileManager.default.removeItem(atPath: path + "/format")
        #expect(Self.refusal(path)?.kind == .foreign)
        try directory.write("mine", to: "other/diary.txt")
        #expect(Self.refusal(directory.file("other"))?.problem.contains("diary.txt") == true)
    }

    @Test(
        "a directory with data from one cluster cannot join another",
        arguments: ["state/rows", "log/1.log"])
    func clusters(file: String) throws {
        let directory = try TemporaryDirectory()
        let first = ClusterID(high: 1, low: 2)
        var data: DataDirectory? = try Self.open(directory.file("data"))
        try data?.join(first)
        data = nil
        data = try Self.open(directory.file("data"))
        #expect(data?.identity.cluster == first)
        try data?.join(first)
        try directory.write("rows", to: "data/" + file)
        let error = #expect(throws: StoreError.self) {
            try data?.join(ClusterID(high: 1, low: 3))
        }
        #expect(error?.kind == .foreign && data?.identity.cluster == first)
    }

    @Test("a start that exits before writing data does not bind the directory to a node or cluster")
    func withoutData() throws {
        let directory = try TemporaryDirectory()
        let second = ClusterID(high: 1, low: 3)
        var data: DataDirectory? = try Self.open(directory.file("data"))
        try data?.join(ClusterID(high: 1, low: 2))
        data = nil
        data = try Self.open(directory.file("data"))
        try data?.rename(NodeID(6))
        try data?.join(second)
        data = nil
        data = try Self.open(directory.file("data"))
        #expect(data?.identity.node == NodeID(6) && data?.identity.cluster == second)
    }

    @Test("leftover snapshot files are deleted before a start writes anything")
    func leftovers() throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("data")
        _ = try Self.open(path)
        let piece = try directory.write("rows", to: "data/state/incoming/1.sst")
        // Make the start's first write fail, as it would on a full disk.
        try directory.write("", to: "data/identity.new/file")
        #expect(Self.refusal(path) != nil)
        #expect(!FileManager.default.fileExists(atPath: piece))
    }

    @Test("the directory reports available and total disk space")
    func space() throws {
        let directory = try TemporaryDirectory()
        let space = try Self.open(directory.file("data")).space()
        #expect(space.available > 0 && space.total >= space.available)
    }

    @Test("an identity file matches its golden bytes")
    func golden() {
        let identity = DataDirectory.Identity(
            cluster: ClusterID(high: 0xAB, low: 0xCD), node: NodeID(5), epoch: LivenessEpoch(2))
        #expect(
            identity.text == """
                cluster 00000000000000ab00000000000000cd
                node 5
                epoch 2
                checksum 2576584388

                """)
        #expect(DataDirectory.Identity(text: identity.text) == identity)
    }
}
