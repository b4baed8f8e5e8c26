import Base
import KV
import Raft
import RangeSimulation
import Testing

/// A snapshot port whose reads complete only when the test completes them.
private final class DeferredSnapshotPort: SnapshotPort {
    /// The numbers of the snapshots with a pending read.
    var numbers: [UInt64] = []
    func read(_ range: RangeID, number: UInt64, at offset: UInt64) { numbers.append(number) }
    func close(_ number: UInt64) {}
    func take(_ part: SnapshotPart, of range: RangeID, number: UInt64, mayGrow: Bool) {}
    func drop(_ range: RangeID) {}
}

/// One node's consensus machine, which leads ten ranges. Each range has a learner on another node.
/// The test acts as the learner of the first range.
private final class IsolatedLeader {
    static let range = RangeID(store: .inbox, number: 1)
    private static let home = WorkerAddress(node: NodeID(1), worker: WorkerIndex(0))
    private static let learner = WorkerAddress(node: NodeID(2), worker: .consensus)

    let machine: ConsensusMachine
    private let logPort = DeferredSnapshotPort()
    private let sendBuffer = SendBuffer()
    private let log: SynchronousLog

    init() throws {
        let identity = LogIdentity(cluster: ClusterID(high: 1, low: 2), node: NodeID(1))
        log = try SynchronousLog(SimulatedDisk(seed: 1), as: identity)
        var options = ConsensusOptions()
        options.logMemoryMax = 100_000
        machine = ConsensusMachine(
            address: WorkerAddress(node: NodeID(1), worker: .consensus), sendBuffer: sendBuffer,
            logPort: log,
            snapshots: logPort, recovery: log.recovery, options: options)
        for number in 1...10 {
            let start = OpenedReplica(
                covered: CoveredEntries(
                    range: RangeID(store: .inbox, number: UInt64(number)), index: 1, term: 1),
                members: GroupMembers(voters: [NodeID(1)], learners: [NodeID(2)]),
                history: TermHistory(from: LogPosition(index: 1, term: 1)))
            receive(.replicaOpened, from: Self.home) { start.encode(into: &$0) }
        }
    }

    private func receive(
        _ kind: MessageKind, from sender: WorkerAddress, _ encode: (inout ByteWriter) -> Void
    ) {
        var writer = ByteWriter()
        encode(&writer)
        machine.receive(kind, writer.array.span.bytes, from: sender)
        for _ in 0..<3 { log.endTurn(of: machine) }
    }

    func pass(ticks: Int) {
        for _ in 0..<ticks {
            machine.tick(wallTime: .zero)
            log.endTurn(of: machine)
        }
    }

    /// All append messages sent to the learner so far.
    var appends: [RaftMessage] {
        var found: [RaftMessage] = []
        for block in sendBuffer.blocks where block.address == Self.learner {
            _ = SendBuffer.forEachFrame(in: block.bytes.bytes) { kind, body in
                var reader = ByteReader(body)
                guard kind == .raft, (try? reader.readRangeID(body)) == Self.range else { return }
                let message = try? RaftMessage(
                    decoding: body.extracting(reader.offset..<reader.end))
                if let message, message.kind == .append { found.append(message) }
            }
        }
        return found
    }

    /// Makes the learner reject an append as if its log were empty, so that it needs a snapshot.
    /// Returns the last entry that the snapshot must contain.
    func beginSnapshot() throws -> LogPosition {
        let append = try #require(appends.last)
        var refusal = RaftMessage(
            .appendResponse, to: append.from, from: append.to, term: append.term,
            index: append.index)
        refusal.isRejected = true
        let response = refusal
        receive(.raft, from: Self.learner) { writer in
            writer.append(rangeID: Self.range)
            response.encode(into: &writer)
        }
        return LogPosition(index: append.index + 1, term: append.term)
    }

    /// Reports that the state store contains all entries up to `last`.
    func cover(_ last: LogPosition) {
        receive(.entriesCovered, from: Self.home) {
            CoveredEntries(range: Self.range, index: last.index, term: last.term).encode(into: &$0)
        }
    }

    /// Completes the pending reads. Returns the snapshot number of the last one.
    @discardableResult
    func read(_ last: LogPosition) -> UInt64? {
        let numbers = logPort.numbers
        logPort.numbers = []
        for number in numbers {
            machine.completeRead(
                number, SnapshotPart(position: last, offset: 0, sum: 0, isLast: true, bytes: [7]))
        }
        return numbers.last
    }

    func write(entries: Int) {
        for _ in 0..<entries {
            receive(.entryProposal, from: Self.home) { writer in
                writer.append(rangeID: Self.range)
                writer.append([UInt8](repeating: 7, count: 1_000))
            }
        }
    }

    /// The other node sends the first part of a snapshot for a range that has no local replica.
    func offer(_ range: RangeID, number: UInt64) {
        let part = SnapshotPart(
            position: LogPosition(index: 9, term: 1), offset: 0, sum: 0, isLast: false, bytes: [7])
        receive(.snapshotPart, from: Self.learner) {
            SnapshotPartMessage(range: range, replica: ReplicaID(2), number: number, part: part)
                .encode(into: &$0)
        }
    }

    /// The number of snapshot status messages sent to the other node.
    var statusCount: Int {
        var count = 0
        for block in sendBuffer.blocks where block.address == Self.learner {
            _ = SendBuffer.forEachFrame(in: block.bytes.bytes) { kind, _ in
                if kind == .snapshotStatus { count += 1 }
            }
        }
        return count
    }

    func receiveInstalled(_ number: UInt64) {
        receive(.snapshotStatus, from: Self.learner) {
            SnapshotStatus(.installed, range: Self.range, replica: ReplicaID(2), number: number)
                .encode(into: &$0)
        }
    }
}

/// The leader's side of a snapshot.
struct SnapshotSendingTests {
    /// The entries take four times the range's share of log memory, while the nine other ranges use
    /// none of theirs.
    @Test("after installing a snapshot, a replica gets the entries written meanwhile from the log")
    func catchesUp() throws {
        let leader = try IsolatedLeader()
        let last = try leader.beginSnapshot()
        leader.cover(last)
        let number = try #require(leader.read(last))
        leader.write(entries: 40)
        #expect(leader.appends.allSatisfy { $0.index < last.index })
        leader.receiveInstalled(number)
        let next = try #require(leader.appends.first { $0.index == last.index })
        #expect(next.entries.count == 40)
        #expect(leader.machine.metrics.snapshotsBegun == 1)
    }

    @Test("a snapshot waits for a checkpoint that contains all applied entries")
    func waitsForCheckpoint() throws {
        let leader = try IsolatedLeader()
        let last = try leader.beginSnapshot()
        leader.cover(LogPosition(index: last.index - 1, term: 1))
        #expect(leader.machine.snapshotMoments == [.waitingForCheckpoint])
        leader.cover(last)
        #expect(leader.machine.snapshotMoments == [.reading])
    }

    @Test("a replica skips a late entry that its snapshot contains")
    func lateEntry() throws {
        let net = try HomeNet(nodes: 2, voters: 1)
        net.append()
        #expect(net.run { net.done == net.appended })
        #expect(net[0].host.replicate(net.range, on: [NodeID(1)], learners: [NodeID(2)]))
        let hosts = net.nodes[1].workers.map(\.host)
        #expect(net.run { hosts.contains { $0.metrics.installs == 1 } })
        let learner = try #require(hosts.first { $0.metrics.installs == 1 })
        let installed = learner.states[0].logIndex
        net.send(.entryCommitted, to: learner.address) {
            CommittedEntry(range: net.range, index: installed, term: 2).encode([], into: &$0)
        }
        net.pass(3)
        #expect(learner.states[0].logIndex == installed)
        net.append()
        #expect(net.run { learner.states[0].logIndex > installed })
    }

    /// If the sender were notified, it would restart the transfer immediately.
    @Test("a snapshot that does not fit on disk is dropped without notifying the sender")
    func noRoom() throws {
        let node = try IsolatedLeader()
        let range = RangeID(store: .inbox, number: 11)
        node.offer(range, number: 7)
        #expect(node.machine.snapshotMoments == [.writing])
        node.machine.completeTake(range, number: 7, end: 1, .postponed)
        #expect(node.machine.snapshotMoments.isEmpty && node.statusCount == 0)
        node.offer(range, number: 7)
        node.machine.completeTake(range, number: 7, end: 1, .more)
        #expect(node.statusCount == 1)
    }

    @Test("sending a snapshot never times out on the local disk, but does on the receiver")
    func waitsForTheDisk() throws {
        let leader = try IsolatedLeader()
        let last = try leader.beginSnapshot()
        leader.pass(ticks: 400)
        #expect(leader.machine.snapshotMoments == [.waitingForCheckpoint])
        leader.cover(last)
        leader.pass(ticks: 400)
        #expect(leader.machine.snapshotMoments == [.reading])
        leader.read(last)
        #expect(leader.machine.snapshotMoments == [.sent])
        for _ in 0..<400 {
            leader.pass(ticks: 1)
            leader.read(last)
        }
        #expect(leader.machine.snapshotMoments.isEmpty)
    }
}
