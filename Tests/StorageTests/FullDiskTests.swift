import Base
import Foundation
import KV
import RangeSimulation
import Testing

/// A single-threaded node with one range, whose log and state store share a small disk. The first
/// failed write stops the node, just as it would stop the process.
private final class SmallNode: LogPort, StateStorePort {
    let isDiskFull = false
    static let home = WorkerAddress(node: NodeID(1), worker: WorkerIndex(0))
    static let consensusAddress = WorkerAddress(node: NodeID(1), worker: .consensus)

    private let log: EntryLog
    private let store: RocksStateStore
    private let range: RangeID
    private let sendBuffer = SendBuffer()
    private let consensusSendBuffer = SendBuffer()
    private var host: RangeHost?
    private var consensus: ConsensusMachine?
    private var written: [LogBatch] = []
    private var writtenCheckpoint = false
    private(set) var end: StoreError?
    private(set) var acknowledged: Set<UInt64> = []
    let machine = JournalMachine()

    init(_ path: String) throws {
        store = try RocksStateStore(path + "/state")
        try FileManager.default.createDirectory(
            atPath: path + "/log", withIntermediateDirectories: true)
        let (log, recovery) = try EntryLog.open(
            FileDisk(folder: path + "/log"), as: EntryLogTests.identity, segmentBytesMax: 1 << 18)
        self.log = log
        var states = try AppliedState.all(in: store)
        if states.isEmpty {
            let list = RangeMap.initialRanges(store: .inbox, count: 1, node: NodeID(1), workers: 1)
            states = [AppliedState(list[0])]
            try SnapshotStageTests.fill(store, states, [])
        }
        range = states[0].descriptor.id
        let host = RangeHost(
            address: Self.home, workers: 1, sendBuffer: sendBuffer, map: RangeMap(), seed: 1,
            consensus: Self.consensusAddress, storePort: self)
        host.layerBytesMax = 150_000
        self.host = host
        consensus = ConsensusMachine(
            address: Self.consensusAddress, sendBuffer: consensusSendBuffer, logPort: self,
            recovery: recovery)
        states[0].summary.withRawSpan { machine.load(summary: $0) }
        let rows = try store.scan(
            states[0].storedBounds, ScanLimits(bytesMax: .max, rowsMax: .max))
        rows.forEach { machine.load(key: $0.extracting(1..<$0.byteCount), value: $1) }
        host.open(states[0], machine: machine)
        for _ in 0..<20 { turn() }
    }

    /// Releases the node's files, as a process exit would.
    func stop() { (host, consensus) = (nil, nil) }

    // MARK: Disk

    func write(_ batch: LogBatch) {
        guard end == nil else { return }
        do throws(StoreError) {
            try log.append([batch])
            try log.sync()
            if log.hasCompacted { try log.removeCovered() }
            written.append(batch)
        } catch {
            end = error
        }
    }

    func write(_ checkpoint: Checkpoint) {
        guard end == nil else { return }
        do throws(StoreError) {
            try store.ingest { writer in
                checkpoint.forEachRow { key, value in
                    if let value {
                        writer.put(key, RawSpan(_unsafeBytes: value))
                    } else {
                        writer.delete(key)
                    }
                }
            }
            writtenCheckpoint = true
        } catch {
            end = error
        }
    }

    func release(_ checkpoint: Checkpoint) {}
    func compact(_ request: CompactionRequest) {}
    func read(_ store: StoreKind, _ keys: [[UInt8]], bytesMax: Int, ticket: UInt64) {}
    func install(_ range: RangeID, replacing bounds: KeyBounds?) {}
    func computeChecksum(_ request: ChecksumRequest, ticket: UInt64) {}
    func discardState(damagedIn range: RangeID) {}
    func load(_ bounds: KeyBounds) {}
    func remove(_ range: RangeID, _ bounds: KeyBounds) {}

    // MARK: Turns

    func turn() {
        if writtenCheckpoint {
            writtenCheckpoint = false
            host?.completeCheckpoint()
        }
        _ = host?.turn(now: .zero, wallTime: WallTime(milliseconds: 1_000_000))
        carry(sendBuffer) { consensus?.receive($0, $1, from: Self.home) }
        let done = written
        written = []
        for batch in done { consensus?.complete(batch) }
        consensus?.endTurn()
        carry(consensusSendBuffer) {
            host?.receive($0, $1, from: Self.consensusAddress, now: .zero)
        }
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
        guard let response = try? ProposalResponse(body, reader: &reader),
            response.status == .applied
        else { return }
        acknowledged.insert(response.number)
    }

    /// Appends a number to a unique, incompressible key.
    func append(_ number: UInt64, _ random: inout SeededRandom) {
        var key = [UInt8(truncatingIfNeeded: number >> 8), UInt8(truncatingIfNeeded: number)]
        key += (0..<8_000).map { _ in UInt8(truncatingIfNeeded: random.next()) }
        // Without this padding the key could be mistaken for a timer row.
        key += Array(repeating: 0, count: 20)
        var command = ByteWriter()
        JournalMachine.append(key, number, into: &command)
        var writer = ByteWriter()
        CommandEnvelope(
            range: range, boundaryVersion: 1,
            lane: LaneID(node: NodeID(1), epoch: LivenessEpoch(1), worker: WorkerIndex(0)),
            number: number, time: .zero, count: 1
        ).encode(into: &writer)
        writer.append(lengthPrefixed32: key.span.bytes)
        writer.append(lengthPrefixed32: command.array.span.bytes)
        let bytes = writer.array
        host?.receive(.proposal, bytes.span.bytes, from: Self.home, now: .zero)
        for _ in 0..<6 { turn() }
    }
}

@Suite("A disk that fills up while a node runs", SmallDisk.isAvailable)
struct FullDiskTests {
    @Test("the log opens on a disk that has less than a segment left, and leaves room")
    func opensWithoutRoom() throws {
        let disk = try #require(try SmallDisk(bytes: 4 << 20))
        for _ in 0..<3 {
            _ = try EntryLog.open(FileDisk(folder: disk.path), as: EntryLogTests.identity)
            #expect(try Directory.space(at: disk.path).available > 1 << 20)
        }
    }

    @Test("a full disk stops the node with a disk-full error and loses no acknowledged write")
    func losesNothing() throws {
        let disk = try #require(try SmallDisk(bytes: 24 << 20))
        let filler = disk.path + "/filler"
        try Data(count: 12 << 20).write(to: URL(fileURLWithPath: filler))
        var random = SeededRandom(seed: 4)
        var acknowledged: Set<UInt64> = []
        do {
            let node = try SmallNode(disk.path)
            var number: UInt64 = 1
            while node.end == nil, number < 10_000 {
                node.append(number, &random)
                number += 1
            }
            #expect(node.end?.kind == .full)
            acknowledged = node.acknowledged
            node.stop()
            #expect(acknowledged.count > 100 && acknowledged.count < Int(number))
        }
        try FileManager.default.removeItem(atPath: filler)
        let node = try SmallNode(disk.path)
        let found = Set(node.machine.lists.values.flatMap { $0 })
        #expect(acknowledged.isSubset(of: found))
        #expect(node.end == nil)
        node.stop()
    }
}
