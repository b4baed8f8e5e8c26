import Base
import KV
import RangeSimulation
import Testing

/// The consensus machines of three nodes that replicate one range. Log writes complete immediately.
/// Messages arrive on the next tick.
private final class ThreeNodeConsensus {
    final class Member {
        let node: NodeID
        let sendBuffer = SendBuffer()
        let machine: ConsensusMachine
        let log: SynchronousLog
        var isLeading = false
        var isDown = false
        /// The number of rejected proposals.
        var refusals = 0

        init(_ node: NodeID) throws {
            self.node = node
            let identity = LogIdentity(cluster: ClusterID(high: 1, low: 2), node: node)
            log = try SynchronousLog(SimulatedDisk(seed: node.rawValue), as: identity)
            machine = ConsensusMachine(
                address: WorkerAddress(node: node, worker: .consensus), sendBuffer: sendBuffer,
                logPort: log,
                recovery: log.recovery)
        }

        var home: WorkerAddress { WorkerAddress(node: node, worker: WorkerIndex(0)) }

        func receive(_ kind: MessageKind, _ encode: (inout ByteWriter) -> Void) {
            var writer = ByteWriter()
            encode(&writer)
            machine.receive(kind, writer.array.span.bytes, from: home)
        }

        func endTurn() { log.endTurn(of: machine) }

        /// Returns whether the node restarts when its worker has been stuck for ten seconds.
        @discardableResult
        func stallWorker() -> Bool {
            for _ in 0..<10 { _ = machine.reviewWorkers(turns: [7]) }
            return machine.reviewWorkers(turns: [7]) != nil
        }

        func propose() {
            receive(.entryProposal) { writer in
                writer.append(rangeID: ThreeNodeConsensus.range)
                writer.append(UInt8(7))
            }
        }
    }

    static let range = RangeID(store: .inbox, number: 1)
    let members: [Member]

    /// Proposals and transfers work only with the default range.
    init(range: RangeID = ThreeNodeConsensus.range) throws {
        members = try (1...3).map { try Member(NodeID($0)) }
        let start = OpenedReplica(
            covered: CoveredEntries(range: range, index: 1, term: 1),
            members: GroupMembers(voters: members.map(\.node)),
            history: TermHistory(from: LogPosition(index: 1, term: 1)))
        for member in members { member.receive(.replicaOpened) { start.encode(into: &$0) } }
    }

    func tick(_ count: Int) {
        for _ in 0..<count {
            let running = members.filter { !$0.isDown }
            for member in running {
                member.machine.tick(wallTime: .zero)
                member.endTurn()
            }
            for member in running { deliverMail(of: member) }
        }
    }

    private func deliverMail(of sender: Member) {
        for block in sender.sendBuffer.blocks {
            _ = SendBuffer.forEachFrame(in: block.bytes.bytes) { kind, body in
                if block.address == sender.home {
                    if kind == .entryRefused { sender.refusals += 1 }
                    guard kind == .leadership else { return }
                    var reader = ByteReader(body)
                    sender.isLeading = (try? Leadership(body, reader: &reader))?.isHere ?? false
                } else {
                    let receiver = members.first { $0.node == block.address.node && !$0.isDown }
                    receiver?.machine.receive(
                        kind, body, from: WorkerAddress(node: sender.node, worker: .consensus))
                }
            }
            block.bytes.removeAll()
        }
    }

    /// Sends a request from the leader's home worker to make `member` the leader.
    func preferLeader(_ member: Member) {
        leader?.receive(.reconfigureRequest) {
            ReconfigureRequest(
                range: Self.range, voters: members.map(\.node), learners: [], leader: member.node
            ).encode(into: &$0)
        }
    }

    /// The leader, or nil unless exactly one member is leader.
    var leader: Member? {
        let leading = members.filter(\.isLeading)
        return leading.count == 1 ? leading[0] : nil
    }
}

/// Graceful shutdown: a node transfers its leadership, so its peers need not detect that it has
/// stopped.
struct ShutdownTests {
    @Test("a node that shuts down transfers leadership at once and does not take it back")
    func handsOver() throws {
        let consensusGroup = try ThreeNodeConsensus()
        consensusGroup.tick(100)
        let first = try #require(consensusGroup.leader)
        first.machine.beginShutdown()
        // A fraction of an election timeout.
        consensusGroup.tick(6)
        let heir = try #require(consensusGroup.leader)
        #expect(heir !== first)
        consensusGroup.preferLeader(first)
        consensusGroup.tick(100)
        #expect(consensusGroup.leader === heir)
    }

    @Test(
        "a node that shuts down transfers leadership to a node with all committed entries",
        arguments: 0...1)
    func passesOverTheLate(late: Int) throws {
        let consensusGroup = try ThreeNodeConsensus()
        consensusGroup.tick(100)
        let leader = try #require(consensusGroup.leader)
        let others = consensusGroup.members.filter { $0 !== leader }
        others[late].log.isHanging = true
        leader.propose()
        consensusGroup.tick(4)
        leader.machine.beginShutdown()
        consensusGroup.tick(10)
        #expect(consensusGroup.leader === others[1 - late])
    }

    @Test("a node that shuts down detects that another node has taken over leadership")
    func knowsItsHeirs() {
        let stage = LeaderFixture(.inbox)
        #expect(stage.leadsForOthers)
        stage.follow(2)
        #expect(!stage.leadsForOthers)
    }

    @Test("a leader that is being demoted keeps serving until it can transfer to a live node")
    func passesOverTheDead() throws {
        let consensusGroup = try ThreeNodeConsensus()
        consensusGroup.tick(100)
        let leader = try #require(consensusGroup.leader)
        let others = consensusGroup.members.filter { $0 !== leader }
        others[0].isDown = true
        consensusGroup.tick(30)
        func leave(to heir: ThreeNodeConsensus.Member) {
            let learners = consensusGroup.members.map(\.node).filter { $0 != heir.node }
            leader.receive(.reconfigureRequest) {
                ReconfigureRequest(
                    range: ThreeNodeConsensus.range, voters: [heir.node], learners: learners
                )
                .encode(into: &$0)
            }
        }
        leave(to: others[0])
        consensusGroup.tick(2)
        leader.propose()
        consensusGroup.tick(2)
        #expect(leader.refusals == 0)
        leave(to: others[1])
        consensusGroup.tick(20)
        #expect(consensusGroup.leader === others[1])
    }

    @Test("a range keeps a leader when all nodes shut down")
    func allEnd() throws {
        let consensusGroup = try ThreeNodeConsensus()
        consensusGroup.tick(100)
        for member in consensusGroup.members { member.machine.beginShutdown() }
        consensusGroup.tick(6)
        let leader = try #require(consensusGroup.leader)
        consensusGroup.tick(100)
        #expect(consensusGroup.leader === leader)
    }
}

/// A node whose disk hangs. Without a leadership transfer, the ranges that it leads would stall
/// even though the other replicas have all entries.
struct HangingDiskTests {
    @Test("a leader whose disk hangs transfers leadership and may lead again after it recovers")
    func handsOver() throws {
        let consensusGroup = try ThreeNodeConsensus()
        consensusGroup.tick(100)
        let first = try #require(consensusGroup.leader)
        first.log.isHanging = true
        first.propose()
        consensusGroup.tick(100)
        let heir = try #require(consensusGroup.leader)
        #expect(heir !== first)
        consensusGroup.preferLeader(first)
        consensusGroup.tick(100)
        #expect(consensusGroup.leader === heir)
        first.log.isHanging = false
        consensusGroup.tick(50)
        consensusGroup.preferLeader(first)
        consensusGroup.tick(100)
        #expect(consensusGroup.leader === heir, "the hold-off has not ended")
        consensusGroup.tick(100)
        consensusGroup.preferLeader(first)
        consensusGroup.tick(100)
        #expect(consensusGroup.leader === first)
    }

    @Test("a leader with a slow disk keeps leadership")
    func slow() throws {
        let consensusGroup = try ThreeNodeConsensus()
        consensusGroup.tick(100)
        let leader = try #require(consensusGroup.leader)
        for _ in 0..<10 {
            leader.log.isHanging = true
            leader.propose()
            consensusGroup.tick(30)
            #expect(consensusGroup.leader === leader)
            leader.log.isHanging = false
            consensusGroup.tick(1)
        }
        #expect(consensusGroup.leader === leader && leader.refusals == 0)
    }

    @Test("a range keeps its leader when all disks hang")
    func allHang() throws {
        let consensusGroup = try ThreeNodeConsensus()
        consensusGroup.tick(100)
        let leader = try #require(consensusGroup.leader)
        for member in consensusGroup.members { member.log.isHanging = true }
        leader.propose()
        consensusGroup.tick(200)
        #expect(consensusGroup.leader === leader && leader.machine.metrics.refusals == 0)
    }
}

/// A new leader gets no response from a live node that other nodes may be able to reach.
struct UnreachablePeerTests {
    /// Silence proves nothing within `ConnectivityLimits.recoveryTime` after the links have opened.
    private func settledGroup() throws -> ThreeNodeConsensus {
        let consensusGroup = try ThreeNodeConsensus()
        consensusGroup.tick(100 + Int(ConnectivityLimits.recoveryTime / ConsensusOptions().tick))
        return consensusGroup
    }

    private func recordSilence(to member: ThreeNodeConsensus.Member) {
        member.receive(.nodeSilent) { $0.append(bigEndian: UInt64(4)) }
    }

    @Test("a leader that cannot reach a node transfers leadership and may lead again later")
    func handsOver() throws {
        let consensusGroup = try settledGroup()
        let first = try #require(consensusGroup.leader)
        recordSilence(to: first)
        consensusGroup.tick(20)
        let heir = try #require(consensusGroup.leader)
        #expect(heir !== first)
        consensusGroup.preferLeader(first)
        consensusGroup.tick(100)
        #expect(consensusGroup.leader === heir)
        let tick = ConsensusOptions().tick
        consensusGroup.tick(Int(RangeLimits.absenceMax.nanoseconds / tick.nanoseconds))
        consensusGroup.preferLeader(first)
        consensusGroup.tick(100)
        #expect(consensusGroup.leader === first)
    }

    @Test("a range keeps its leader when no replica can reach the node")
    func allApart() throws {
        let consensusGroup = try settledGroup()
        let leader = try #require(consensusGroup.leader)
        for member in consensusGroup.members { recordSilence(to: member) }
        consensusGroup.tick(200)
        #expect(consensusGroup.leader === leader)
    }
}

/// A node with a stuck worker restarts if the other two can do without it.
struct StuckWorkerTests {
    private func restarts(afterPeer fault: (ThreeNodeConsensus.Member) -> Void) throws -> Bool {
        let consensusGroup = try ThreeNodeConsensus(range: .system)
        consensusGroup.tick(100)
        fault(consensusGroup.members[1])
        consensusGroup.tick(100)
        return consensusGroup.members[0].stallWorker()
    }

    @Test("a node with a stuck worker restarts beside a peer that is unfit, but can lead")
    func unfitPeer() throws {
        #expect(try restarts { _ in })
        #expect(try restarts { $0.machine.recordDiskSpace(isFull: true, freeBytes: 0) })
    }

    @Test("a node with a stuck worker keeps running if a peer is stuck too, stops or is down")
    func neededNode() throws {
        #expect(try restarts { $0.stallWorker() } == false)
        #expect(try restarts { $0.machine.beginShutdown() } == false)
        #expect(try restarts { $0.isDown = true } == false)
    }
}
