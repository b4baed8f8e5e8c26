import Base
import Inbox
import KV
import Testing

/// Splits of an inbox range that take several turns.
struct SplitSliceTests {
    private func connected(_ count: Int, to host: InboxHarness) throws -> [TestClient] {
        var clients = (0..<count).map { TestClient("client-\($0)", token: UInt64($0)) }
        for at in clients.indices { try clients[at].connect(host) }
        return clients
    }

    @Test("each slice moves a bounded number of sessions, and the sizes add up")
    func slices() throws {
        let host = InboxHarness()
        for client in try connected(100, to: host) { host.insert("x", to: [client.receiver()]) }
        let size = host.machine.size
        #expect(size.keys == 100)
        let key = try #require(host.machine.middleKey)
        let upper = host.machine.beginSplit(at: key, output: host.output)
        var moved: UInt64 = 0
        while !host.machine.continueSplit(steps: 5, output: host.output) {
            #expect(upper.size.keys - moved <= 6 && !host.machine.isWhole)
            moved = upper.size.keys
        }
        #expect((49...51).contains(moved) && upper.size.keys == moved)
        #expect(host.machine.size.bytes + upper.size.bytes == size.bytes)
    }

    @Test("an upper half that does not lead gets no owners")
    func follower() throws {
        let host = InboxHarness()
        _ = try connected(20, to: host)
        let key = try #require(host.machine.middleKey)
        let half = host.machine.beginSplit(at: key, output: host.output)
        half.leadershipChanged(nil, output: host.output)
        #expect(host.machine.continueSplit(steps: .max, output: host.output))
        #expect(try #require(half as? InboxMachine).metrics.owners == 0)
        #expect(host.machine.metrics.owners == host.machine.metrics.sessions)
    }

    @Test("a read that completes during a split is served after it, and only for the lower half")
    func readInBetween() throws {
        let host = InboxHarness()
        let clients = try connected(10, to: host)
        for client in clients { host.insert("x", to: [client.receiver()]) }
        host.holdsReads = true
        for client in clients { client.credit(host) }
        try #require(host.reads.count == 10)
        let key = try #require(host.machine.middleKey)
        _ = host.machine.beginSplit(at: key, output: host.output)
        while !host.reads.isEmpty { host.respondToRead() }
        #expect(host.takePushes().isEmpty)
        #expect(host.machine.continueSplit(steps: .max, output: host.output))
        host.settle()
        #expect(host.takePushes().count == host.machine.metrics.sessions)
    }

    @Test("a range with one session does not allocate all 65,536 bucket heads")
    func smallRange() throws {
        let host = InboxHarness()
        _ = try connected(1, to: host)
        #expect(host.machine.recordBytes < 65_536)
    }

    @Test("the buckets of an interval are those whose routing keys it contains")
    func buckets() {
        let keys: [[UInt8]] = [[], [0, 1], [1], [1, 2], [1, 2, 0], [255, 255], [255, 255, 1]]
        for start in keys {
            for end in keys.map(Optional.some) + [nil] {
                let bounds = KeyBounds(start: start, end: end)
                for bucket: UInt16 in [0, 1, 2, 255, 256, 257, 258, 259, 65_534, 65_535] {
                    #expect(
                        InboxKeys.buckets(in: bounds).contains(Int(bucket))
                            == bounds.contains(InboxKeys.bucketStart(bucket)))
                }
            }
        }
    }
}
