import Base
import KV
import RangeSimulation

/// A host that leads one range replicated on three nodes. The fixture acts as the log, which
/// commits every entry immediately. The test acts as the other nodes by writing and reading their
/// messages.
final class LeaderFixture {
    let address = WorkerAddress(node: NodeID(1), worker: WorkerIndex(0))
    let range: RangeDescriptor
    private(set) var now = Instant(nanoseconds: 1_000_000_000)
    /// The index of the last log entry.
    private(set) var index: UInt64
    private let consensus = WorkerAddress(node: NodeID(1), worker: .consensus)
    private let sendBuffer = SendBuffer()
    private let host: RangeHost
    /// Frames sent to other nodes or to this node's clients that `take` has not yet returned.
    private var sent: [(to: WorkerAddress, kind: MessageKind, body: [UInt8])] = []
    /// While true, the other nodes delay confirming this node's leadership, so reads wait.
    var delaysReadPermits = false {
        didSet {
            if delaysReadPermits { return }
            permitReads()
            settle()
        }
    }
    private var permits: [[UInt8]] = []

    init(
        _ store: StoreKind, machine: any RangeMachine = JournalMachine(), leader: UInt64 = 1,
        versions: VersionRange = .supported
    ) {
        sendBuffer.versions = VersionState(supporting: versions)
        var range = RangeMap.initialRanges(store: store, count: 1, node: address.node, workers: 1)[
            0]
        range.voters = (1...3).map { NodeID($0) }
        self.range = range
        let state = AppliedState(range)
        index = state.logIndex
        host = RangeHost(
            address: address, workers: 1, sendBuffer: sendBuffer, map: RangeMap([range]), seed: 1,
            consensus: consensus)
        host.isClustered = true
        host.open(state, machine: machine)
        hear(.leadership, from: consensus) {
            Leadership(range: range.id, term: 2, isHere: leader == 1, leader: NodeID(leader))
                .encode(into: &$0)
        }
    }

    static func address(_ node: UInt64) -> WorkerAddress {
        WorkerAddress(node: NodeID(node), worker: WorkerIndex(0))
    }

    /// Passes a frame to the host and runs the host until it is idle.
    func hear(_ kind: MessageKind, from sender: WorkerAddress, _ write: (inout ByteWriter) -> Void)
    {
        var body = ByteWriter()
        write(&body)
        host.receive(kind, body.array.span.bytes, from: sender, now: now)
        settle()
    }

    /// Makes another node the leader.
    func follow(_ node: UInt64) {
        hear(.leadership, from: consensus) {
            Leadership(range: range.id, term: 3, isHere: false, leader: NodeID(node))
                .encode(into: &$0)
        }
    }

    /// Makes this node the leader again.
    func lead() {
        hear(.leadership, from: consensus) {
            Leadership(range: range.id, term: 4, isHere: true, leader: address.node)
                .encode(into: &$0)
        }
    }

    /// Commits an entry from another leader.
    func applyNext(_ payload: [UInt8] = []) {
        index += 1
        let entry = CommittedEntry(range: range.id, index: index, term: 2)
        hear(.entryCommitted, from: consensus) { entry.encode(payload, into: &$0) }
    }

    /// Gives the node an earlier epoch that the range has not yet fenced.
    func setEndedEpoch(_ epoch: UInt64) { host.endedEpoch = LivenessEpoch(epoch) }

    var state: AppliedState { host.states[0] }

    /// Sets the bytes of mail that each worker has not handled.
    func setUnhandledMail(_ bytes: @escaping (WorkerAddress) -> Int) { host.unhandledMail = bytes }

    var leadsForOthers: Bool { host.leadsForOthers }

    var nextDeadline: Instant {
        host.nextDeadline(now: now, steadyTime: WallTime(milliseconds: 1))
    }

    func pass(_ time: Duration) {
        now = now + time
        settle()
    }

    /// The frames of one kind sent to a node since the last call.
    func take(_ kind: MessageKind, to node: UInt64) -> [[UInt8]] {
        let isWanted = { (frame: (to: WorkerAddress, kind: MessageKind, body: [UInt8])) in
            frame.kind == kind && frame.to.node == NodeID(node)
        }
        defer { sent.removeAll(where: isWanted) }
        return sent.filter(isWanted).map(\.body)
    }

    private func settle() {
        var isBusy = true
        while isBusy {
            isBusy = host.turn(now: now, wallTime: WallTime(milliseconds: 1))
            var mail: [(to: WorkerAddress, kind: MessageKind, body: [UInt8])] = []
            for block in sendBuffer.blocks where !block.bytes.isEmpty {
                _ = SendBuffer.forEachFrame(in: block.bytes.bytes) { kind, body in
                    mail.append((block.address, kind, body.array))
                }
                block.bytes.removeAll()
            }
            for frame in mail {
                if frame.to == consensus, frame.kind != .nodeSilent {
                    order(frame.kind, frame.body)
                } else if frame.to == address, frame.kind != .proposalResponse {
                    host.receive(frame.kind, frame.body.span.bytes, from: address, now: now)
                } else {
                    sent.append(frame)
                }
                isBusy = true
            }
        }
    }

    private func permitReads() {
        for permit in permits {
            host.receive(.readPermit, permit.span.bytes, from: consensus, now: now)
        }
        permits = []
    }

    /// Acts as the log: commits every entry and permits every read.
    private func order(_ kind: MessageKind, _ body: [UInt8]) {
        var response = ByteWriter()
        var reader = ByteReader(body.span.bytes)
        guard let range = try? reader.readRangeID(body.span.bytes) else { return }
        if kind == .entryProposal {
            index += 1
            CommittedEntry(range: range, index: index, term: 2)
                .encode(Array(body[reader.offset...]), into: &response)
            host.receive(.entryCommitted, response.array.span.bytes, from: consensus, now: now)
        } else if kind == .readRequest, let number = try? reader.readUInt64(body.span.bytes) {
            ReadPermit(range: range, number: number, index: index).encode(into: &response)
            permits.append(response.array)
            if !delaysReadPermits { permitReads() }
        }
    }
}
