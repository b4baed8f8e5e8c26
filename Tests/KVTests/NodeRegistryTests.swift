import Base
import KV
import TestKit
import Testing

@Suite("Node registry: cluster membership and liveness")
struct NodeRegistryTests {
    /// A state machine of the `system` range, with its output and its stored state.
    private final class Rig {
        let output = MachineOutput(sendBuffer: SendBuffer())
        let engine = MemoryEngine()
        var machine = NodeRegistryMachine(loops: [
            WorkerAddress(node: NodeID(1), worker: WorkerIndex(0))
        ])
        var index: UInt64 = 0
        var version = VersionRange.supported.newest

        private var position: ApplyPosition {
            index += 1
            return ApplyPosition(
                index: index, time: WallTime(milliseconds: index), version: version, term: 1,
                isLeader: true)
        }

        func apply(_ command: NodeRegistryCommand) -> NodeRegistryResponse? {
            output.result.removeAll()
            command.encoded.withRawSpan { machine.apply($0, at: position, output: output) }
            engine.apply(output.writes)
            let response = output.result.array.first.flatMap { NodeRegistryResponse(rawValue: $0) }
            output.removeAll()
            return response
        }

        func begin(_ node: UInt64, _ epoch: UInt64) {
            machine.begin(
                NodeID(node), LivenessEpoch(epoch), at: position, output: output)
            engine.apply(output.writes)
            output.removeAll()
        }

        func end(_ node: UInt64, _ epoch: UInt64) {
            machine.fence(
                NodeID(node), through: LivenessEpoch(epoch), at: position, output: output)
            engine.apply(output.writes)
            output.removeAll()
        }

        /// Rebuilds the machine from the stored state, as a restart or another node would.
        func reload() {
            machine = NodeRegistryMachine(loops: [])
            engine.scan(.all) { key, value in
                machine.load(key: key, value: value)
                return true
            }
        }

        static func address(_ node: UInt64) -> ListenAddress {
            .ip(.v4Loopback, port: UInt16(truncatingIfNeeded: node))
        }

        /// A bootstrapped cluster of nodes 1 to `count`, all alive.
        static func bootstrapped(_ count: UInt64 = 3) -> Rig {
            let rig = Rig()
            #expect(
                rig.apply(
                    .found((1...count).map { (NodeID($0), address($0)) }, votersMax: 3)) == .done)
            for node in 1...count { rig.begin(node, 1) }
            return rig
        }
    }

    @Test("only the first bootstrap command takes effect, and the registry survives a restart")
    func bootstrap() {
        let rig = Rig.bootstrapped()
        #expect(rig.apply(.found([(NodeID(9), Rig.address(9))], votersMax: 5)) == .done)
        let nodeRegistry = rig.machine.nodeRegistry
        #expect(
            nodeRegistry.votersMax == 3 && nodeRegistry.all(.stays).map(\.rawValue) == [1, 2, 3])
        #expect(nodeRegistry.alive.count == 3)
        rig.reload()
        #expect(rig.machine.nodeRegistry == nodeRegistry)
    }

    @Test("a node keeps one entry when it joins, changes address and restarts")
    func joining() {
        let rig = Rig.bootstrapped()
        #expect(rig.apply(.admit(NodeID(4), Rig.address(4))) == .done)
        #expect(rig.machine.nodeRegistry[NodeID(4)]?.isOver == true)
        rig.begin(4, 1)
        rig.end(4, 1)
        #expect(rig.apply(.admit(NodeID(4), Rig.address(44))) == .done)
        rig.begin(4, 2)
        #expect(rig.machine.nodeRegistry[NodeID(4)]?.address == Rig.address(44))
        #expect(rig.machine.nodeRegistry.isAlive(NodeID(4), LivenessEpoch(2)))
        #expect(rig.machine.nodeRegistry.nodes.count == 4)
    }

    @Test(
        "from version 8, the end times of a node's last nine epochs survive a restart",
        arguments: [ClusterVersion.fingerprints, .backlogs])
    func endTimes(version: ClusterVersion) {
        let rig = Rig.bootstrapped()
        rig.version = version
        var times: [UInt64] = []
        for epoch: UInt64 in 1...11 {
            times.append(rig.index + 1)
            // An epoch ends with its fence, or else with the start of the next one.
            if epoch.isMultiple(of: 2) { rig.end(2, epoch) }
            rig.begin(2, epoch + 1)
        }
        rig.reload()
        let node = rig.machine.nodeRegistry[NodeID(2)]
        let known = (1...11).map { node?.endTime(of: LivenessEpoch($0)).milliseconds }
        let oldest = version == .backlogs ? times[2] : times[10]
        #expect(known == times.map { max($0, oldest) })
    }

    @Test("a node that has left is gone once its epoch is fenced, and is never readmitted")
    func leaving() {
        let rig = Rig.bootstrapped()
        #expect(rig.apply(.left(NodeID(3))) == .unknown)
        #expect(rig.apply(.leave(NodeID(3))) == .done)
        #expect(rig.machine.nodeRegistry[NodeID(3)]?.standing == .leaves)
        #expect(rig.apply(.left(NodeID(3))) == .done)
        #expect(rig.apply(.leave(NodeID(3))) == .done)
        #expect(rig.machine.nodeRegistry[NodeID(3)]?.standing == .left)
        rig.reload()
        rig.end(3, 1)
        #expect(rig.machine.nodeRegistry[NodeID(3)]?.standing == .gone)
        rig.begin(3, 2)
        #expect(rig.machine.nodeRegistry[NodeID(3)]?.isOver == true)
        #expect(rig.apply(.admit(NodeID(3), Rig.address(3))) == .gone)
        #expect(rig.apply(.leave(NodeID(3))) == .unknown)
        rig.reload()
        #expect(rig.machine.nodeRegistry.all(.gone) == [NodeID(3)])
    }

    @Test("a node that dies before handing over its votes can restart and finish leaving")
    func deathWhileLeaving() {
        let rig = Rig.bootstrapped(2)
        #expect(rig.apply(.leave(NodeID(1))) == .done)
        // Node 1 was unresponsive, so the other node fences its epoch. Its `left` command arrives
        // too late.
        rig.end(1, 1)
        #expect(rig.apply(.left(NodeID(1))) == .dead)
        #expect(rig.machine.nodeRegistry[NodeID(1)]?.standing == .leaves)
        #expect(rig.apply(.admit(NodeID(1), Rig.address(1))) == .done)
        rig.begin(1, 2)
        #expect(rig.machine.nodeRegistry.isAlive(NodeID(1), LivenessEpoch(2)))
        #expect(rig.apply(.left(NodeID(1))) == .done)
        rig.end(1, 2)
        #expect(rig.machine.nodeRegistry.all(.gone) == [NodeID(1)])
    }

    @Test("a leaving node may fence its earlier epoch on restart, or be removed once it is dead")
    func restartWhileLeaving() {
        let rig = Rig.bootstrapped()
        rig.end(3, 1)
        #expect(rig.apply(.leave(NodeID(1))) == .done)
        rig.end(1, 1)
        rig.begin(1, 2)
        #expect(rig.machine.nodeRegistry[NodeID(1)]?.standing == .leaves)
        #expect(rig.machine.nodeRegistry.alive == [NodeID(1), NodeID(2)])
        #expect(rig.apply(.remove(NodeID(1))) == .alive)
        rig.end(1, 2)
        #expect(rig.apply(.remove(NodeID(1))) == .done)
        #expect(rig.machine.nodeRegistry.all(.gone) == [NodeID(1)])
    }

    @Test("standings and commands keep the encoding of earlier releases")
    func format() {
        #expect(
            [NodeRegistry.Standing.stays, .leaves, .gone, .left].map(\.rawValue) == [0, 1, 2, 3])
        let node: [UInt8] = [0, 0, 0, 0, 0, 0, 0, 9]
        #expect(NodeRegistryCommand.leave(NodeID(9)).encoded == [1, 3] + node)
        #expect(NodeRegistryCommand.remove(NodeID(9)).encoded == [1, 4] + node)
        #expect(NodeRegistryCommand.left(NodeID(9)).encoded == [1, 5] + node)
    }

    @Test("only a live node may leave, only a dead node may be removed, and one node must stay")
    func refusals() {
        let rig = Rig.bootstrapped(2)
        #expect(rig.apply(.remove(NodeID(2))) == .alive)
        #expect(rig.apply(.remove(NodeID(7))) == .unknown)
        rig.end(2, 1)
        #expect(rig.apply(.leave(NodeID(2))) == .dead)
        #expect(rig.apply(.leave(NodeID(1))) == .last)
        #expect(rig.apply(.remove(NodeID(2))) == .done)
        #expect(rig.apply(.remove(NodeID(2))) == .unknown)
    }

    @Test("an expelled node has all its epochs fenced, whether or not it was registered")
    func expelled() {
        let rig = Rig.bootstrapped()
        for node in [2, 9] as [UInt64] {
            rig.end(node, NodeRegistry.allEpochs.rawValue)
            rig.begin(node, 5_000)
            #expect(rig.apply(.admit(NodeID(node), Rig.address(node))) == .gone)
            #expect(rig.machine.nodeRegistry[NodeID(node)]?.ended.rawValue ?? 0 > 100)
        }
        #expect(rig.machine.nodeRegistry.alive == [NodeID(1), NodeID(3)])
    }

    @Test("a full registry forgets only the node that was removed first")
    func limit() {
        let rig = Rig.bootstrapped(2)
        for node in 3...UInt64(RangeLimits.replicasMax) {
            #expect(rig.apply(.admit(NodeID(node), Rig.address(node))) == .done)
        }
        #expect(rig.apply(.admit(NodeID(5_000), Rig.address(1))) == .full)
        #expect(rig.apply(.remove(NodeID(20))) == .done)
        #expect(rig.apply(.remove(NodeID(10))) == .done)
        #expect(rig.apply(.admit(NodeID(5_000), Rig.address(1))) == .done)
        #expect(rig.machine.nodeRegistry[NodeID(20)] == nil)
        #expect(rig.machine.nodeRegistry[NodeID(10)]?.standing == .gone)
        let count = rig.machine.nodeRegistry.nodes.count
        #expect(count == RangeLimits.replicasMax)
        rig.reload()
        #expect(rig.machine.nodeRegistry.nodes.count == count)
    }

    @Test("a malformed command changes nothing")
    func malformed() {
        let rig = Rig.bootstrapped()
        let before = rig.machine.nodeRegistry
        for bytes in [[], [1], [1, 9], [2, 1], [1, 2, 0], [1, 1, 3, 255, 255]] as [[UInt8]] {
            bytes.withRawSpan {
                rig.machine.apply(
                    $0, at: ApplyPosition(index: 99, time: .zero, term: 1, isLeader: true),
                    output: rig.output)
            }
            #expect(rig.output.result.array.last == NodeRegistryResponse.malformed.rawValue)
        }
        #expect(rig.machine.nodeRegistry == before)
    }

    // MARK: Settings

    @Test("names, zones, voters and the pause survive a restart and reach other nodes")
    func settings() {
        let rig = Rig.bootstrapped(5)
        let commands: [NodeRegistryCommand] = [
            .setZone(NodeID(2), "west"), .setVoters(.inbox, 5), .setBalancerPaused(true),
            .setName(NodeID(2), "mq-2"), .setName(NodeID(3), "mq-3"),
        ]
        for command in commands {
            let version = rig.machine.nodeRegistry.version
            #expect(rig.apply(command) == .done)
            let changed = rig.machine.nodeRegistry
            #expect(changed.version > version)
            #expect(rig.apply(command) == .done && rig.machine.nodeRegistry == changed)
        }
        let registry = rig.machine.nodeRegistry
        #expect(registry.voters(of: .inbox) == 5 && registry.voters(of: .dist) == 3)
        #expect(registry.isBalancerPaused && registry[NodeID(2)]?.zone == "west")
        #expect(registry[NodeID(2)]?.name == "mq-2" && registry[NodeID(3)]?.name == "mq-3")
        rig.reload()
        #expect(rig.machine.nodeRegistry == registry)
        var writer = ByteWriter(capacity: 256)
        registry.encode(into: &writer)
        #expect(writer.array.withRawSpan { try? NodeRegistry($0) } == registry)
        #expect(rig.apply(.setZone(NodeID(9), "east")) == .unknown)
        #expect(rig.apply(.setZone(NodeID(1), String(repeating: "z", count: 64))) == .malformed)
    }

    @Test("a number of voters that is even, out of range or above the live nodes is refused")
    func refusedVoters() {
        let rig = Rig.bootstrapped(6)
        rig.end(6, 1)
        #expect(rig.apply(.leave(NodeID(5))) == .done)
        let before = rig.machine.nodeRegistry
        #expect(
            [0, 9, 4, 5, 3].map(before.refusal)
                == [.outOfRange, .outOfRange, .even, .tooFewNodes(available: 4), nil])
        #expect(
            [0, 9, 4, 5].map { rig.apply(.setVoters(.inbox, $0)) }
                == [.malformed, .malformed, .malformed, .last])
        #expect(rig.machine.nodeRegistry == before)
    }

    @Test("ranges are still reported after a rise in voters gives every node a replica")
    func reportsAfterRise() {
        let rig = Rig.bootstrapped(5)
        #expect(rig.apply(.setVoters(.inbox, 5)) == .done)
        #expect(Placement.isPartial(.inbox, rig.machine.nodeRegistry))
        #expect(!Placement.isPartial(.dist, rig.machine.nodeRegistry))
    }

    // MARK: Placement

    private static func address(
        _ rig: Rig, _ number: UInt64, away: Set<NodeID> = [], voting: [NodeID] = [],
        store: StoreKind = .retain
    ) -> (voters: [NodeID], learners: [NodeID]) {
        let range = RangeID(store: store, number: number)
        let planned = plan(
            rig, store, away: away, [.init(range: range, voters: voting, learners: [])])
        return (planned[0].voters, planned[0].learners)
    }

    private static func plan(
        _ rig: Rig, _ store: StoreKind, away: Set<NodeID> = [], _ ranges: [Placement.Members]
    ) -> [Placement.Members] {
        Placement(of: store, in: rig.machine.nodeRegistry, away: away, settled: []).plan(ranges)
    }

    private static func ranges(_ count: UInt64, voting: [NodeID] = []) -> [Placement.Members] {
        (0..<count).map {
            .init(range: RangeID(store: .retain, number: $0), voters: voting, learners: [])
        }
    }

    @Test("in a small cluster each node has a replica, and odd-sized voter sets are spread evenly")
    func placement() {
        for count in 1...7 as ClosedRange<UInt64> {
            let rig = Rig.bootstrapped(count)
            var votes: [NodeID: Int] = [:]
            for range in Self.plan(rig, .retain, Self.ranges(count * 10)) {
                let (voters, learners) = (range.voters, range.learners)
                #expect(Set(voters + learners).count == Int(count))
                #expect(voters.count == [1, 1, 3][min(Int(count), 3) - 1])
                for node in voters { votes[node, default: 0] += 1 }
            }
            #expect(Set(votes.values).count == 1 && votes.count == Int(count))
        }
    }

    @Test(
        """
        in a large cluster all nodes hold the registry, the same seven the routes, and only voters \
        the sessions
        """)
    func placementOfMany() {
        let rig = Rig.bootstrapped(10)
        func holders(_ store: StoreKind, away: Set<NodeID> = []) -> [Set<NodeID>] {
            (0..<10 as Range<UInt64>).map {
                let (voters, learners) = Self.address(rig, $0, away: away, store: store)
                #expect(voters.count == 3)
                return Set(voters + learners)
            }
        }
        #expect(holders(.system).allSatisfy { $0.count == 10 })
        #expect(Set(holders(.dist)) == [Set((1...7).map { NodeID($0) })])
        #expect(Set(holders(.dist, away: [NodeID(1)])) == [Set((2...8).map { NodeID($0) })])
        #expect(holders(.retain).map(\.count) == Array(repeating: 7, count: 10))
        #expect(holders(.inbox).map(\.count) == Array(repeating: 3, count: 10))
    }

    @Test("the number of copies survives a restart, and is seven if bootstrap did not set it")
    func copies() throws {
        let command = NodeRegistryCommand.found(
            [(NodeID(1), Rig.address(1))], votersMax: 3, copiesMax: 4)
        let rig = Rig()
        #expect(rig.apply(command) == .done)
        rig.reload()
        #expect(rig.machine.nodeRegistry.copiesMax == 4)
        let earlier = Array(command.encoded.dropLast())
        #expect(earlier.withRawSpan { try? NodeRegistryCommand($0) }?.encoded == earlier + [7])
    }

    @Test("with two nodes the current voter stays, and ranges that had three voters are spread")
    func placementOfTwo() {
        let rig = Rig.bootstrapped(2)
        let all = [NodeID(1), NodeID(2), NodeID(3)]
        var votes: Set<NodeID> = []
        for number in 0..<8 as Range<UInt64> {
            for node in all.prefix(2) {
                let (voters, learners) = Self.address(rig, number, voting: [node])
                #expect(voters == [node] && learners.count == 1)
            }
        }
        for range in Self.plan(rig, .retain, Self.ranges(8, voting: all)) {
            votes.formUnion(range.voters)
        }
        #expect(votes.count == 2)
    }

    @Test("removing the last staying node does not make a leaving node a voter")
    func placementOfNobody() {
        let rig = Rig.bootstrapped(2)
        #expect(rig.apply(.leave(NodeID(1))) == .done)
        rig.end(2, 1)
        #expect(rig.apply(.remove(NodeID(2))) == .done)
        let (voters, learners) = Self.address(rig, 1, voting: [NodeID(1)])
        #expect(voters.isEmpty && learners == [NodeID(1)])
    }

    @Test("a leaving node is a learner, and a node that is gone has no replica")
    func placementOfLeaving() {
        let rig = Rig.bootstrapped(4)
        for command in [NodeRegistryCommand.leave(NodeID(2)), .left(NodeID(2))] {
            #expect(rig.apply(command) == .done)
            for number in 0..<8 as Range<UInt64> {
                let (voters, learners) = Self.address(rig, number)
                #expect(voters.count == 3 && learners == [NodeID(2)])
            }
        }
        rig.end(2, 1)
        #expect(Self.address(rig, 1).learners.isEmpty)
    }

    @Test("a long-absent node loses its votes only if other nodes can take them")
    func placementOfAbsent() {
        let rig = Rig.bootstrapped(4)
        let absent = NodeID(1)
        for number in 0..<8 as Range<UInt64> {
            let (voters, learners) = Self.address(
                rig, number, away: [absent], voting: [absent, NodeID(2), NodeID(3)])
            #expect(voters.count == 3 && learners == [absent])
        }
        let three = Rig.bootstrapped(3)
        let all = [absent, NodeID(2), NodeID(3)]
        #expect(Set(Self.address(three, 1, away: [absent], voting: all).voters) == Set(all))
        // The absent node is not a voter, so placement does not wait to make it one. The other
        // two keep one voter, because two voters would survive the loss of neither.
        #expect(Self.address(three, 1, away: [absent], voting: [NodeID(2)]).voters == [NodeID(2)])
    }
}
