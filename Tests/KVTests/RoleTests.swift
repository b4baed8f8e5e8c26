import Base
import KV
import Testing

@Suite("Roles in the node registry and in the serving majority")
struct RoleTests {
    /// The machine of `system` in a cluster of the running nodes 1 to 3.
    private final class System {
        let machine = NodeRegistryMachine(loops: [])
        private let output = MachineOutput(sendBuffer: SendBuffer())
        private var index: UInt64 = 0

        var registry: NodeRegistry { machine.nodeRegistry }

        init(version: ClusterVersion = .isolation) {
            apply(.found(RoleTests.stores.map { ($0, Self.address) }, votersMax: 3))
            let versions = VersionRange(oldest: .rollingUpgrades, newest: version)
            for node in RoleTests.stores {
                machine.begin(node, RoleTests.first, at: position, output: output)
                apply(.setVersions(node, RoleTests.first, versions))
            }
        }

        private static var address: ListenAddress { .ip(.v4Loopback, port: 1) }

        private var position: ApplyPosition {
            index += 1
            output.removeAll()
            return ApplyPosition(index: index, time: .zero, term: 1, isLeader: true)
        }

        @discardableResult
        func apply(_ command: NodeRegistryCommand) -> NodeRegistryResponse? {
            output.result.removeAll()
            command.encoded.withRawSpan { machine.apply($0, at: position, output: output) }
            return output.result.array.first.flatMap { NodeRegistryResponse(rawValue: $0) }
        }

        func admit(_ ticket: UInt64) -> FrontAdmission? {
            apply(.admitFront(FrontRequest(ticket: ticket), Self.address))
            return registry.admissions[ticket]
        }

        func start(_ ticket: UInt64) throws -> FrontAdmission {
            let front = try #require(admit(ticket))
            machine.begin(front.node, front.epoch, at: position, output: output)
            return front
        }

        func fence(_ node: NodeID, _ epoch: LivenessEpoch) {
            machine.fence(node, through: epoch, at: position, output: output)
        }
    }

    private static let stores = [NodeID(1), NodeID(2), NodeID(3)]
    private static let first = LivenessEpoch(1)

    @Test("front nodes that come and go share one record, with rising epochs")
    func reuse() throws {
        let system = System()
        var last = try system.start(100)
        for ticket in UInt64(101)...1_200 {
            system.fence(last.node, last.epoch)
            try #require(system.registry[last.node]?.ended == last.epoch)
            // Every other one vanishes before its epoch begins.
            let admitted = try ticket % 2 == 0 ? system.start(ticket) : system.admit(ticket)
            let next = try #require(admitted)
            try #require(next.node == last.node && next.epoch > last.epoch)
            system.fence(last.node, last.epoch)
            try #require(system.registry[next.node]?.standing == .stays)
            last = next
        }
        #expect(system.registry.nodes.count == 4)
        var writer = ByteWriter()
        system.registry.encode(into: &writer)
        let decoded = writer.array.withRawSpan { try? NodeRegistry($0) }
        #expect(decoded == system.registry)
    }

    @Test("a repeated request admits no second node, and version 2 admits none")
    func admission() throws {
        let system = System()
        system.fence(try system.start(99).node, Self.first)
        _ = try system.start(100)
        #expect(system.admit(100) == nil)
        #expect(System(version: .rollingUpgrades).admit(100) == nil)
    }

    @Test("an ID is not reused while it has a replica, or after it was expelled")
    func heldID() throws {
        let system = System()
        let old = try system.start(100)
        system.machine.membersChanged(Self.stores + [old.node])
        system.fence(old.node, old.epoch)
        #expect(system.admit(101)?.node == NodeID(101))
        system.machine.membersChanged(Self.stores)
        system.fence(old.node, NodeRegistry.allEpochs)
        #expect(system.admit(102)?.node == NodeID(102))
    }

    @Test("front nodes cannot take the place of the last node that stores data")
    func lastStore() throws {
        let system = System()
        let fronts = [try system.start(100), try system.start(101)]
        #expect(system.apply(.setVoters(.inbox, 5)) == .last)
        #expect(system.apply(.setRole(NodeID(1), Self.first, .front)) == .done)
        #expect(system.registry[NodeID(1)]?.standing == .leaves)
        #expect(system.apply(.leave(NodeID(2))) == .done)
        #expect(system.apply(.leave(NodeID(3))) == .last)
        #expect(system.apply(.setRole(NodeID(3), Self.first, .front)) == .last)
        #expect(system.apply(.setRole(NodeID(3), Self.first, .store)) == .done)
        #expect(system.apply(.drain(fronts[0].node, isDrained: true)) == .done)
        #expect(system.apply(.drain(fronts[1].node, isDrained: true)) == .last)
        system.fence(NodeID(3), Self.first)
        #expect(system.registry.successors.isEmpty)
    }

    @Test("front nodes are no majority, and outweigh a store node only if most of them do")
    func servingMajority() throws {
        let system = System()
        for node in Self.stores { system.apply(.setRole(node, Self.first, .store)) }
        let fronts = try (UInt64(100)..<112).map { try system.start($0).node }
        let all = Set(Self.stores + fronts)
        func outside(_ nodes: Set<NodeID>, cut: Int, from stores: Int) -> Set<NodeID> {
            let links = fronts.prefix(cut).flatMap { front in
                Self.stores.prefix(stores).map { BrokenLink(from: front, to: $0) }
            }
            return nodes.subtracting(
                ServingMajority.choose(
                    among: nodes, without: links, in: system.registry, systemVoters: Self.stores))
        }
        #expect(outside(Set(Self.stores), cut: 0, from: 0).isEmpty)
        #expect(outside(all, cut: 3, from: 1) == Set(fronts.prefix(3)))
        #expect(outside(all, cut: 12, from: 1) == [NodeID(1)])
        #expect(outside(all, cut: 12, from: 2) == Set(fronts))
    }
}
