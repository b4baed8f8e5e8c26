import Base
import Glibc
import KV
import RangeSimulation
import TestKit
import Testing

/// A node with one worker and one range on real files. The test runs its turns.
private final class ManualNode: LogPort {
    static let home = WorkerAddress(node: NodeID(1), worker: WorkerIndex(0))
    static let cluster = WorkerIndex(1)

    let store: NodeStore
    let host: RangeHost
    private let sendBuffer = SendBuffer()
    private let storePort: StateStoreClient
    private var consensus: ConsensusMachine?
    private let consensusSendBuffer = SendBuffer()
    private var number: UInt64 = 0
    private(set) var responses: [ProposalStatus] = []
    private var now = Instant(nanoseconds: 1_000_000_000)

    init(_ path: String, logBytesMax: Int) throws {
        let directory = try DataDirectory(path, newNode: NodeID(1), process: 1)
        var options = NodeStoreOptions(directory: directory) { .zero }
        options.logBytesMax = logBytesMax
        options.segmentBytesMax = logBytesMax / 4
        store = try NodeStore(options, loops: 2) { node in
            RangeMap.initialRanges(store: .inbox, count: 1, node: node, workers: 1)
        }
        storePort = store.storePort(of: Self.home.worker)
        let address = WorkerAddress(node: NodeID(1), worker: .consensus)
        host = RangeHost(
            address: Self.home, workers: 1, sendBuffer: sendBuffer, map: RangeMap(), seed: 1,
            consensus: address, storePort: storePort)
        consensus = ConsensusMachine(
            address: address, sendBuffer: consensusSendBuffer, logPort: self,
            recovery: store.recovery)
        for state in store.states {
            let machine = JournalMachine()
            store.load(state, into: machine)
            host.open(state, machine: machine)
        }
    }

    func write(_ batch: LogBatch) { while !store.log.submit(batch) { sched_yield() } }

    func turn() {
        now = now + .milliseconds(1)
        storePort.deliver(to: host)
        _ = host.turn(now: now, wallTime: WallTime(milliseconds: 1_000_000))
        carry(sendBuffer) { consensus?.receive($0, $1, from: Self.home) }
        for (_, batch) in store.written.take(Self.cluster) { consensus?.complete(batch) }
        consensus?.endTurn()
        carry(consensusSendBuffer) { host.receive($0, $1, from: Self.home, now: now) }
        sched_yield()
    }

    private func carry(_ sendBuffer: SendBuffer, _ receive: (MessageKind, RawSpan) -> Void) {
        for block in sendBuffer.blocks where !block.bytes.isEmpty {
            let bytes = block.bytes.array
            block.bytes.removeAll()
            _ = bytes.withUnsafeBytes { frames in
                SendBuffer.forEachFrame(in: frames) { kind, body in
                    if kind == .proposalResponse { note(body) } else { receive(kind, body) }
                }
            }
        }
    }

    private func note(_ body: RawSpan) {
        var reader = ByteReader(body)
        if let response = try? ProposalResponse(body, reader: &reader) {
            responses.append(response.status)
        }
    }

    /// Appends to a key and waits for the response.
    func append(_ key: [UInt8]) {
        number += 1
        var command = ByteWriter()
        JournalMachine.append(key, number, into: &command)
        var writer = ByteWriter()
        CommandEnvelope(
            range: store.states[0].descriptor.id, boundaryVersion: 1,
            lane: LaneID(node: NodeID(1), epoch: LivenessEpoch(1), worker: WorkerIndex(0)),
            number: number, time: .zero, count: 1
        ).encode(into: &writer)
        writer.append(lengthPrefixed32: key.span.bytes)
        writer.append(lengthPrefixed32: command.array.span.bytes)
        let count = responses.count
        let bytes = writer.array
        host.receive(.proposal, bytes.span.bytes, from: Self.home, now: now)
        while responses.count == count { turn() }
    }
}

@Suite("A node's data on disk", .timeLimit(.minutes(5)))
struct NodeStoreTests {
    @Test("an oversized log is truncated even if the ranges have changed little")
    func limitsLog() throws {
        let directory = try TemporaryDirectory()
        let node = try ManualNode(directory.file("data"), logBytesMax: 1 << 20)
        // With the usual limit, a slow sync would look like idle time and start a checkpoint.
        node.host.layerBytesMax = 1 << 32
        while !node.host.isReady { node.turn() }
        for number in 0..<120 {
            node.append([UInt8(number)] + Array(repeating: 7, count: 20_000))
        }
        #expect(node.responses.allSatisfy { $0 == .applied })
        #expect(node.store.log.status.byteCount > 1 << 20)
        #expect(node.host.metrics.checkpoints == 0)
        node.store.review(keepsBallast: false)
        while node.store.log.status.byteCount > 1 << 20 { node.turn() }
        #expect(node.host.metrics.checkpoints == 1)
        // Below the limit, no checkpoint is requested.
        node.store.review(keepsBallast: false)
        for _ in 0..<100 { node.turn() }
        #expect(node.host.metrics.checkpoints == 1)
        node.store.stop()
    }

    @Test("the log on a full disk gets one checkpoint for each segment")
    func limitsLogOnFullDisk() throws {
        let directory = try TemporaryDirectory()
        let node = try ManualNode(directory.file("data"), logBytesMax: 1 << 20)
        node.host.layerBytesMax = 1 << 32
        while !node.host.isReady { node.turn() }
        func fillSegment(isFull: Bool) {
            // A segment has room for a dozen of these entries.
            for number in 0..<12 {
                node.append([UInt8(number)] + Array(repeating: 7, count: 10_000))
                node.store.disk.record(isFull: isFull, reserveBytes: 1 << 20)
                node.store.review(keepsBallast: false)
                for _ in 0..<10 { node.turn() }
            }
        }
        for _ in 0..<2 { fillSegment(isFull: false) }
        #expect(node.store.log.status.segmentCount > 1)
        #expect(node.host.metrics.checkpoints == 0)
        for round in 1...4 {
            fillSegment(isFull: true)
            let isWritten = Patience.waits {
                node.turn()
                return node.host.metrics.checkpoints >= round
            }
            #expect(isWritten)
        }
        #expect(node.host.metrics.checkpoints <= 5)
        node.store.stop()
    }

    @Test(
        "a checkpoint without room takes the ballast, or else waits", SmallDisk.isAvailable,
        arguments: [false, true])
    func waitsForRoom(hasBallast: Bool) throws {
        let disk = try #require(try SmallDisk(bytes: 64 << 20))
        let node = try ManualNode(disk.path + "/data", logBytesMax: 4 << 20)
        while !node.host.isReady { node.turn() }
        if hasBallast { node.store.directory.ballast.grow(freeBytes: 80 << 20, reserveBytes: 0) }
        node.append([1, 2, 3])
        try disk.fill()
        let number = node.host.requestCheckpoint()
        if !hasBallast {
            for _ in 0..<20 { node.append([4, 5, 6]) }
            #expect(node.responses.last == .applied && node.host.metrics.checkpoints < number)
            try Directory.remove(file: disk.filler)
        }
        while node.host.metrics.checkpoints < number { node.turn() }
        #expect(node.store.directory.ballast.bytes == 0)
        node.store.stop()
    }

    @Test("frequent node address changes and failed writes of the node list do not stall the store")
    func remembersNodes() throws {
        let directory = try TemporaryDirectory()
        let node = try ManualNode(directory.file("data"), logBytesMax: 1 << 20)
        while !node.host.isReady { node.turn() }
        let file = node.store.directory.path + "/nodes"
        let nodes = { (port: UInt16) in [NodeID(1): ListenAddress.ip(.v4Loopback, port: port)] }
        // Make the writes fail: a file cannot replace a directory.
        try Directory.create(file)
        for port in 1...1_000 as ClosedRange<UInt16> { node.store.remember(nodes(port)) }
        node.append([1, 2, 3])
        let last = node.host.requestCheckpoint()
        while node.host.metrics.checkpoints < last { node.turn() }
        try Directory.remove(folder: file)
        for port in 1...1_000 as ClosedRange<UInt16> { node.store.remember(nodes(port)) }
        #expect(try Patience.waits { try node.store.directory.nodes() == nodes(1_000) })
        node.store.stop()
    }

    @Test("a node whose log is missing refuses to start from its state alone")
    func lostLog() throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("data")
        func open() throws -> NodeStore {
            let directory = try DataDirectory(path, newNode: NodeID(1), process: 1)
            return try NodeStore(
                NodeStoreOptions(directory: directory) { .zero }, loops: 2
            ) { node in
                RangeMap.initialRanges(store: .inbox, count: 1, node: node, workers: 1)
            }
        }
        for _ in 0..<2 { try open().stop() }
        let log = path + "/log"
        for name in try Directory.names(in: log) { try Directory.remove(file: log + "/" + name) }
        #expect {
            try open().stop()
        } throws: { error in
            (error as? StoreError)?.path == log
        }
    }
}
