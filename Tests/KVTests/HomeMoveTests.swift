import Base
import KV
import RangeSimulation
import Testing

/// Moving a replica to another worker of its node. The range starts on worker 0.
struct HomeMoveTests {
    private static let target = WorkerIndex(1)

    /// Moves the first node's replica, and waits until it runs on the other worker.
    private func move(_ net: HomeNet, from source: Int = 0, to target: Int = 1) throws {
        let before = net[target].host.metrics.homeMoves
        try #require(net[source].host.moveHome(net.range, to: WorkerIndex(UInt16(target))))
        try #require(net.run { net[target].host.metrics.homeMoves > before })
        net.pass(50)
    }

    /// Requests a move, and expects that consensus refuses it.
    private func expectRefusal(_ net: HomeNet) {
        #expect(net[0].host.moveHome(net.range, to: Self.target))
        #expect(net.run { !net[0].host.isMovingHome })
        #expect(net.delivered.compactMap(\.step) == [.request, .refused])
    }

    /// Makes the move treat the replica as too large to pause its range.
    private func treatAsLarge(_ net: HomeNet) {
        net.rewrite = { if $0.step == .request { $0.body[12] = 0 } }
    }

    @Test("a leader moves under load, and every command is applied once", arguments: [1, 3])
    func movesLeader(nodes: Int) throws {
        let net = try HomeNet(nodes: nodes)
        let term = try #require(net.leader(of: net.range)).leaderTerm
        let old = try #require(net[0].machine)
        for turn in 0..<150 {
            if turn == 20 { #expect(net[0].host.moveHome(net.range, to: Self.target)) }
            net.append()
            net.turn()
        }
        #expect(net.run { net.done.count == 150 })
        #expect(net[1].machine?.lists[HomeNet.key] == net.appended)
        #expect(net[0].host.ranges.isEmpty && old.usageReturns == 1)
        let leader = try #require(net.leader(of: net.range))
        #expect(leader.leader == net[1].host.address && leader.leaderTerm == term + 1)
        #expect(net.nodes[0].workers.allSatisfy { !$0.host.isMovingHome })
    }

    @Test("a follower moves without an election")
    func movesFollower() throws {
        let net = try HomeNet(nodes: 3)
        let before = net.leader(of: net.range)
        let follower = net.nodes[1].workers
        for turn in 0..<150 {
            if turn == 20 { #expect(follower[0].host.moveHome(net.range, to: Self.target)) }
            net.append()
            net.turn()
        }
        #expect(net.run { follower[1].machine?.lists[HomeNet.key] == net.appended })
        #expect(net.leader(of: net.range) == before)
    }

    @Test("another node leads while a large leader moves, and returns leadership afterwards")
    func usesStandIn() throws {
        let net = try HomeNet(nodes: 3)
        treatAsLarge(net)
        net[1].isStoreHeld = true
        #expect(net[0].host.moveHome(net.range, to: Self.target))
        #expect(net.run { net.leader(of: net.range).map { $0.leader?.node != NodeID(1) } == true })
        net.pass(20)
        net[1].isStoreHeld = false
        #expect(net.run { net.leader(of: net.range)?.leader == net[1].host.address })
    }

    @Test("a leader whose stand-in does not take over still leads only in a new term")
    func neverContinuesTerm() throws {
        let net = try HomeNet(nodes: 3)
        let term = try #require(net.leader(of: net.range)).leaderTerm
        treatAsLarge(net)
        // Lose the order to campaign, and everything else that the leader sends during the move.
        let rewrite = net.rewrite
        net.rewrite = { [unowned net] frame in
            rewrite(&frame)
            let isMoving = net[0].host.isMovingHome || net[1].host.isMovingHome
            if frame.kind == .raft, isMoving { frame.body = [] }
        }
        #expect(net[0].host.moveHome(net.range, to: Self.target))
        #expect(net.run { net.leader(of: net.range)?.leader == net[1].host.address })
        #expect(net.leader(of: net.range)?.leaderTerm == term + 1)
    }

    @Test("a host refuses a move that is impossible, concurrent, or on a full disk")
    func refusesBadMoves() throws {
        let net = try HomeNet()
        let host = net[0].host
        #expect(!host.moveHome(net.range, to: WorkerIndex(0)))
        #expect(!host.moveHome(net.range, to: WorkerIndex(3)))
        #expect(!net[1].host.moveHome(net.range, to: WorkerIndex(2)))
        net[0].storePort.isDiskFull = true
        #expect(!host.moveHome(net.range, to: Self.target))
        net[0].storePort.isDiskFull = false
        #expect(host.moveHome(net.range, to: Self.target))
        #expect(!host.moveHome(net.range, to: WorkerIndex(2)))
        let inMemory = RangeNet(workers: 2, ranges: 1).workers[0].host
        #expect(!inMemory.moveHome(inMemory.ranges[0].id, to: Self.target))
        let system = try HomeNet(store: .system)
        #expect(!system[0].host.moveHome(.system, to: Self.target))
    }

    @Test("a replica stays while a request to split it is pending")
    func staysDuringSplitRequest() throws {
        let net = try HomeNet()
        net.append()
        net.append([0xF0, 0x00, 1])
        #expect(net.run { net.done.count == 2 })
        #expect(net[0].host.splitInMiddle(net.range))
        #expect(!net[0].host.moveHome(net.range, to: Self.target))
    }

    @Test("a replica stays while its snapshot is being sent")
    func staysDuringSnapshot() throws {
        let net = try HomeNet(nodes: 2, voters: 1)
        net.holds = { $0.kind == .snapshotPart }
        #expect(net[0].host.replicate(net.range, on: [NodeID(1)], learners: [NodeID(2)]))
        #expect(net.run { net.nodes[0].consensus?.machine.snapshotMoments == [.sent] })
        expectRefusal(net)
    }

    @Test("a snapshot that arrives after the request is not installed by the old home")
    func ignoresLateSnapshot() throws {
        let net = try HomeNet()
        net.holds = { $0.step == .release }
        #expect(net[0].host.moveHome(net.range, to: Self.target))
        #expect(net.run { net[1].host.isMovingHome })
        net.send(.snapshotReady, to: net[0].host.address) {
            CoveredEntries(range: net.range, index: 99, term: 9).encode(into: &$0)
        }
        net.pass(2)
        #expect(net[0].host.snapshotMoments.isEmpty)
        #expect(net.delivered.contains { $0.kind == .snapshotUnused })
    }

    @Test("a replica stays while a recovery collects the node's replicas")
    func staysDuringRecovery() throws {
        let net = try HomeNet()
        net.send(.recovery, to: net[0].host.address) {
            RecoveryMessage.inquiry(tick: 1).encode(into: &$0)
        }
        net.pass(3)
        expectRefusal(net)
    }

    @Test("a replica stays while its node shuts down")
    func staysDuringShutdown() throws {
        let net = try HomeNet()
        net.nodes[0].consensus?.machine.beginShutdown()
        expectRefusal(net)
    }

    @Test("a replica that splits during its move leaves only when both halves are stored")
    func waitsForSplit() throws {
        let net = try HomeNet(nodes: 3)
        let upperKey: [UInt8] = [0xF0, 0x00, 1]
        net.append()
        net.append(upperKey)
        #expect(net.run { net.done.count == 2 })
        let follower = net.nodes[1]
        let (source, target) = (follower.workers[0], follower.workers[1])
        net.pass(30)
        source.host.requestCheckpoint()
        #expect(net.run { source.host.isCovered })
        // The follower's cluster loop has the split, but its home does not when it asks to move.
        net.holds = { $0.to == source.host.address }
        #expect(net[0].host.split(net.range, near: upperKey))
        #expect(net.run { net[0].host.ranges.count == 2 })
        net.pass(30)
        let splitIndex = try #require(net[0].host.states.first).logIndex
        #expect(source.host.moveHome(net.range, to: Self.target))
        #expect(net.run { target.host.isMovingHome })
        source.isStoreHeld = true
        net.holds = { _ in false }
        net.pass(50)
        #expect(source.host.ranges.count == 2 && target.host.ranges.isEmpty)
        // Only replaying the split could recreate the upper half after a crash now.
        let log = try EntryLog.inspect(follower.disk, as: follower.identity)
        #expect(log.ranges.first { $0.id == net.range }?.vote.commit == splitIndex)
        source.isStoreHeld = false
        #expect(net.run { !target.host.ranges.isEmpty })
        #expect(follower.store.states.count == 2)
        #expect(target.machine?.lists == [HomeNet.key: [1]])
        #expect(source.machine?.lists == [upperKey: [2]])
    }

    @Test("the new home starts only when every worker has processed the old home's mail")
    func waitsForEveryWorker() throws {
        let net = try HomeNet()
        let (source, bystander) = (net[0].host.address, net[2].host.address)
        net.holds = { $0.from == source && $0.to == bystander }
        #expect(net[0].host.moveHome(net.range, to: Self.target))
        net.pass(200)
        #expect(net[0].host.homeMovePhases == [.closing])
        #expect(net[1].host.homeMovePhases == [.expecting])
        net.holds = { _ in false }
        #expect(net.run { net[1].host.ranges.count == 1 })
    }

    @Test("a crash in any phase loses no acknowledged command", arguments: HomeMovePhase.allCases)
    func survivesCrash(phase: HomeMovePhase) throws {
        let net = try HomeNet()
        for turn in 0..<300 {
            if turn == 20 { #expect(net[0].host.moveHome(net.range, to: Self.target)) }
            if net.nodes[0].workers.flatMap(\.host.homeMovePhases).contains(phase) { break }
            net.append()
            net.turn()
        }
        try #require(net.nodes[0].workers.flatMap(\.host.homeMovePhases).contains(phase))
        try net.restart()
        #expect(net.run { net.leader(of: net.range) != nil })
        let list = try #require(net[0].machine?.lists[HomeNet.key])
        #expect(net.appended.starts(with: list) && list.starts(with: net.done.sorted()))
        #expect(!net.done.isEmpty)
    }

    @Test("a replica that is removed during its move is deleted by the new home")
    func removedDuringMove() throws {
        let net = try HomeNet(nodes: 3)
        let follower = net.nodes[2]
        follower.workers[1].isStoreHeld = true
        #expect(follower.workers[0].host.moveHome(net.range, to: Self.target))
        #expect(net.run { follower.workers[1].host.homeMovePhases == [.loading] })
        #expect(net[0].host.replicate(net.range, on: [NodeID(1), NodeID(2)]))
        #expect(net.run { follower.consensus?.machine.replicasRetired == 1 })
        net.pass(10)
        follower.workers[1].isStoreHeld = false
        #expect(net.run { follower.workers[1].host.metrics.removals == 1 })
        #expect(follower.store.states.isEmpty)
    }

    @Test("the old home forwards messages, except overtaken ones")
    func forwardsMessages() throws {
        let net = try HomeNet()
        func send(_ kind: MessageKind, serial number: UInt64 = 0) {
            let key = HomeNet.key
            net.send(kind, to: net[0].host.address) {
                MachineMessage.encodeHead(
                    range: net.range, boundaryVersion: 1, key: key.span.bytes,
                    serial: .init(epoch: LivenessEpoch(1), number: number), into: &$0)
            }
            net.pass(5)
        }
        send(.inboxUnlogged, serial: 2)
        try move(net)
        send(.inboxUnlogged, serial: 1)
        #expect(net[1].machine?.messages == 0)
        send(.inboxUnlogged, serial: 3)
        #expect(net[1].machine?.messages == 1)
    }

    @Test("read and lease requests keep their numbering when a replica moves and returns")
    func keepsRequestNumbers() throws {
        let net = try HomeNet(nodes: 3, store: .dist)
        try move(net)
        try move(net, from: 1, to: 0)
        net.pass(400)
        var (reads, leases): ([UInt64], [UInt64]) = ([], [])
        for frame in net.delivered where frame.from.node == NodeID(1) {
            let body = frame.body
            var reader = ByteReader(body.span.bytes)
            if frame.kind == .readRequest {
                reads.append(try ReadPermit(body.span.bytes, reader: &reader).number)
            } else if frame.kind == .leaseRequest {
                let request = try LeaseRequest(body.span.bytes, reader: &reader)
                guard request.holder == net[0].host.address, frame.from == request.holder,
                    request.number > 0
                else { continue }
                leases.append(request.number)
            }
        }
        for numbers in [reads, leases] {
            #expect(numbers.count > 2 && numbers == Set(numbers).sorted(), "\(numbers)")
        }
    }

    @Test("the workers lose a route lease when its replica closes")
    func voidsLease() throws {
        let net = try HomeNet(nodes: 3, store: .dist)
        try move(net)
        let frames = net.delivered.filter {
            $0.from == net[0].host.address && $0.to == net[2].host.address && $0.kind == .routeLease
        }
        let last = try #require(frames.last).body
        #expect(try LeaseUpdate(last.span.bytes).until == .zero)
    }
}
