import Base
import KV
import TestKit
import Testing

@Suite("An unreadable file `synced`")
struct UnreadableMarkTests {
    private static let contents: [[UInt8]] = [0, 15, 16, 5_000].map {
        Array(repeating: 0, count: $0)
    }

    /// Starts and stops a node whose only range has `nodes` voters.
    @discardableResult
    private static func run(_ path: String, nodes: UInt64) throws -> LogRecovery {
        let directory = try DataDirectory(path, newNode: NodeID(1), process: 1)
        let voters = (1...nodes).map { NodeID($0) }
        let address = try #require(ListenAddress("127.0.0.1:1"))
        try directory.save(Dictionary(uniqueKeysWithValues: voters.map { ($0, address) }))
        let store = try NodeStore(NodeStoreOptions(directory: directory) { .zero }, loops: 2) {
            var ranges = RangeMap.initialRanges(store: .inbox, count: 1, node: $0, workers: 1)
            ranges[0].voters = voters
            return ranges
        }
        store.stop()
        return store.recovery
    }

    /// Another test's child process has a copy of a released lock until it calls `exec`.
    private static func faults(_ path: String) throws -> [String] {
        var faults: [String]?
        _ = try Patience.waits {
            do {
                faults = try DirectoryCheck(path).faults
            } catch let error as StoreError where error.kind == .inUse {}
            return faults != nil
        }
        return try #require(faults, "the directory stays locked")
    }

    @Test("a single node starts only after the file is deleted", arguments: contents)
    func single(content: [UInt8]) throws {
        let folder = try TemporaryDirectory()
        let path = folder.file("data")
        try Self.run(path, nodes: 1)
        #expect(try Self.faults(path).isEmpty)
        try FileBytes.replace(path + "/synced", with: content)
        #expect(try Self.faults(path).contains { $0.hasSuffix("`synced` is unreadable") })
        #expect(throws: StoreError.self) { try Self.run(path, nodes: 1) }
        try Directory.remove(file: path + "/synced")
        #expect(try Self.run(path, nodes: 1).damage.isEmpty)
        withExtendedLifetime(folder) {}
    }

    @Test("a member does not start either, and keeps its log", arguments: contents)
    func member(content: [UInt8]) throws {
        let folder = try TemporaryDirectory()
        let path = folder.file("data")
        try Self.run(path, nodes: 3)
        let segments = try Directory.names(in: path + "/log").sorted()
        try FileBytes.replace(path + "/synced", with: content)
        #expect(throws: StoreError.self) { try Self.run(path, nodes: 3) }
        #expect(try Directory.names(in: path + "/log").sorted() == segments)
        try Directory.remove(file: path + "/synced")
        #expect(try Self.run(path, nodes: 3).damage.isEmpty)
        withExtendedLifetime(folder) {}
    }
}
