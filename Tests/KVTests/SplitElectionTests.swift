import Base
import KV
import RangeSimulation
import Testing

/// The first election in the upper half of a split.
struct SplitElectionTests {
    private static let range = RangeID(store: .inbox, number: 7)

    /// A consensus machine whose log writes complete immediately.
    private final class Member {
        let node: NodeID
        let sendBuffer = SendBuffer()
        let machine: ConsensusMachine
        let log: SynchronousLog
        var isLeading = false

        init(_ node: NodeID) throws {
            self.node = node
            let identity = LogIdentity(cluster: ClusterID(high: 1, low: 2), node: node)
            log = try SynchronousLog(SimulatedDisk(seed: node.rawValue), as: identity)
            machine = ConsensusMachine(
                address: WorkerAddress(node: node, worker: .consensus), sendBuffer: sendBuffer,
                logPort: log, recovery: log.recovery)
        }

        func applySplit(isCandidate: Bool) {
            var opened = OpenedReplica(
                covered: CoveredEntries(range: range, index: 1, term: 4),
                members: GroupMembers(voters: (1...3).map { NodeID($0) }),
                history: TermHistory(from: LogPosition(index: 1, term: 4)))
            opened.isCandidate = isCandidate
            var writer = ByteWriter()
            opened.encode(into: &writer)
            let home = WorkerAddress(node: node, worker: WorkerIndex(0))
            machine.receive(.replicaOpened, writer.array.span.bytes, from: home)
        }
    }

    /// Exchanges messages without a tick, so that no timeout can help.
    private func exchange(_ members: [Member]) {
        for _ in 0..<12 {
            for sender in members {
                sender.log.endTurn(of: sender.machine)
                deliverMail(of: sender, members)
            }
        }
    }

    private func deliverMail(of sender: Member, _ members: [Member]) {
        let from = WorkerAddress(node: sender.node, worker: .consensus)
        for block in sender.sendBuffer.blocks {
            _ = SendBuffer.forEachFrame(in: block.bytes.bytes) { kind, body in
                if block.address.node != sender.node {
                    members.first { $0.node == block.address.node }?.machine
                        .receive(kind, body, from: from)
                } else if kind == .leadership {
                    var reader = ByteReader(body)
                    sender.isLeading = (try? Leadership(body, reader: &reader))?.isHere ?? false
                }
            }
            block.bytes.removeAll()
        }
    }

    @Test(
        "the parent's leader leads the upper half without a timeout, also if it splits first",
        arguments: 0..<3, [true, false])
    func parentLeads(leader: Int, isFirst: Bool) throws {
        let members = try (1...3).map { try Member(NodeID($0)) }
        members[leader].applySplit(isCandidate: true)
        if isFirst { exchange(members) }
        for index in members.indices where index != leader {
            members[index].applySplit(isCandidate: false)
        }
        exchange(members)
        #expect(members.map(\.isLeading) == members.indices.map { $0 == leader })
    }
}
