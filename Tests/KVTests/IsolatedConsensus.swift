import Base
import KV
import Raft
import RangeSimulation

/// One node's consensus machine, with a log whose writes complete immediately. The test acts as the
/// other nodes.
final class IsolatedConsensus {
    static let home = WorkerAddress(node: NodeID(2), worker: WorkerIndex(0))
    static let range = RangeID(store: .inbox, number: 1)
    static let identity = LogIdentity(cluster: ClusterID(high: 1, low: 2), node: NodeID(2))

    let disk: SimulatedDisk
    private let log: SynchronousLog
    private let sendBuffer = SendBuffer()
    let machine: ConsensusMachine

    init(
        _ disk: SimulatedDisk, awaited: Set<RangeID> = [], snapshots: (any SnapshotPort)? = nil,
        options: ConsensusOptions = ConsensusOptions()
    ) throws {
        self.disk = disk
        log = try SynchronousLog(disk, as: Self.identity)
        machine = ConsensusMachine(
            address: WorkerAddress(node: NodeID(2), worker: .consensus), sendBuffer: sendBuffer,
            logPort: log, snapshots: snapshots, recovery: log.recovery, awaited: awaited,
            options: options)
    }

    /// Reports that the home worker has the range's state up to entry `index`, either loaded or
    /// from a snapshot.
    func open(
        _ index: UInt64, term: UInt64, on nodes: [UInt64] = [1, 2, 3], learners: [UInt64] = [],
        of range: RangeID = IsolatedConsensus.range
    ) {
        var writer = ByteWriter()
        OpenedReplica(
            covered: CoveredEntries(range: range, index: index, term: term),
            members: GroupMembers(
                voters: nodes.map { NodeID($0) }, learners: learners.map { NodeID($0) }),
            history: TermHistory(from: LogPosition(index: index, term: term))
        ).encode(into: &writer)
        receive(.replicaOpened, writer.array, from: Self.home)
    }

    func receive(_ kind: MessageKind, _ bytes: [UInt8], from address: WorkerAddress) {
        machine.receive(kind, bytes.span.bytes, from: address)
        log.endTurn(of: machine)
    }

    /// Reports that this range's entries have made the log on disk too long.
    func moveTail() {
        machine.moveTails(of: [Self.range], logBytes: 1 << 30)
        log.endTurn(of: machine)
    }

    /// Advances time, by default by more than an election timeout.
    func wait(ticks: Int = 60) { for _ in 0..<ticks { machine.tick(wallTime: .zero) } }

    func take(_ message: RaftMessage) {
        var writer = ByteWriter()
        writer.append(rangeID: Self.range)
        message.encode(into: &writer)
        receive(
            .raft, writer.array,
            from: WorkerAddress(node: NodeID(message.from.rawValue), worker: .consensus))
    }

    /// Whether any message is queued for `node`.
    func writes(to node: NodeID) -> Bool {
        sendBuffer.blocks.contains { $0.address.node == node && !$0.bytes.isEmpty }
    }

    /// The kinds of the messages queued for a worker address, in order.
    func mail(to address: WorkerAddress) -> [MessageKind] {
        var kinds: [MessageKind] = []
        for block in sendBuffer.blocks where block.address == address {
            _ = SendBuffer.forEachFrame(in: block.bytes.bytes) { kind, _ in kinds.append(kind) }
        }
        return kinds
    }

    /// The removed replicas named in the messages queued for a worker address.
    func departures(toldTo address: WorkerAddress) -> [ReplicaName] {
        var names: [ReplicaName] = []
        for block in sendBuffer.blocks where block.address == address {
            _ = SendBuffer.forEachFrame(in: block.bytes.bytes) { kind, body in
                var reader = ByteReader(body)
                guard kind == .replicaGone else { return }
                if let name = try? ReplicaName(body, reader: &reader) { names.append(name) }
            }
        }
        return names
    }

    /// Whether the replica grants its vote to `candidate`, or nil if it does not respond.
    func votes(for candidate: UInt64, term: UInt64, index: UInt64) -> Bool? {
        let query = RaftMessage(
            .vote, to: ReplicaID(2), from: ReplicaID(candidate), term: term, index: index,
            logTerm: term - 1)
        return respond(to: query).flatMap { $0.kind == .voteResponse ? !$0.isRejected : nil }
    }

    func respond(toHeartbeatOf leader: UInt64, term: UInt64) -> RaftMessage? {
        respond(to: RaftMessage(.heartbeat, to: ReplicaID(2), from: ReplicaID(leader), term: term))
    }

    func respond(to message: RaftMessage) -> RaftMessage? {
        for block in sendBuffer.blocks { block.bytes.removeAll() }
        take(message)
        var responses: [RaftMessage] = []
        for block in sendBuffer.blocks {
            _ = SendBuffer.forEachFrame(in: block.bytes.bytes) { kind, body in
                var reader = ByteReader(body)
                guard kind == .raft, (try? reader.readRangeID(body)) != nil else { return }
                let response = try? RaftMessage(
                    decoding: body.extracting(reader.offset..<reader.end))
                if let response, response.to == message.from { responses.append(response) }
            }
        }
        return responses.first
    }

    var stored: LogRecovery.Range? {
        try? EntryLog.inspect(disk, as: Self.identity).ranges.first
    }
}
