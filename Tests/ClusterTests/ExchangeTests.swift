import Base
import Cluster
import Testing

@Suite("State exchanges")
struct ExchangeTests {
    private static let now = Instant(nanoseconds: 9_000_000_000)
    private static let wallTime = WallTime(milliseconds: 1_750_000_000_000)

    private static func machine(
        _ node: UInt64, change: (inout MembershipOptions) -> Void = { _ in }
    ) -> MembershipMachine {
        var options = MembershipOptions(
            node: NodeID(node), epoch: LivenessEpoch(1),
            address: ScriptedPeers.address(of: NodeID(node)))
        options.cluster = ScriptedPeers.cluster
        change(&options)
        return MembershipMachine(options: options, now: now, seed: node)
    }

    /// Runs a complete exchange. Returns the sizes of its messages.
    @discardableResult
    private static func exchange(
        _ opener: inout MembershipMachine, _ other: inout MembershipMachine
    ) -> [Int] {
        var message = opener.openExchange()
        var sizes = [message.count]
        let openerAddress = opener.address
        var isForOpener = false
        while true {
            let step =
                isForOpener
                ? message.withRawSpan {
                    opener.receiveExchange(
                        $0, from: other.address, isInitiator: true, now, wallTime)
                }
                : message.withRawSpan {
                    other.receiveExchange(
                        $0, from: openerAddress, isInitiator: false, now, wallTime)
                }
            guard case .response(let response, _) = step else { return sizes }
            message = response
            sizes.append(response.count)
            isForOpener.toggle()
        }
    }

    private static func warnings(_ machine: inout MembershipMachine) -> [MembershipWarning] {
        machine.takeActions().compactMap { action in
            if case .tell(.warning(let warning)) = action { return warning }
            return nil
        }
    }

    @Test("an exchange merges both nodes' state, and the next one sends only a digest")
    func merges() {
        var (one, other) = (Self.machine(1), Self.machine(2))
        var (third, fourth) = (Self.machine(3), Self.machine(4))
        _ = one.setMetadataEntry("load", [1], Self.wallTime)
        _ = fourth.setMetadataEntry("load", [4], Self.wallTime)
        Self.exchange(&one, &third)
        Self.exchange(&other, &fourth)
        Self.exchange(&one, &other)
        #expect(one.members.map(\.node.rawValue) == [1, 2, 3, 4])
        #expect(one.members == other.members)
        #expect(other.member(NodeID(1))?.metadataEntry("load") == [1])
        #expect(one.member(NodeID(4))?.metadataEntry("load") == [4])
        let again = Self.exchange(&one, &other)
        #expect(again.count == 2 && again[1] < 100)
    }

    @Test("a death learned in an exchange only marks the member suspect, so it can refute it")
    func death() {
        var (one, other) = (Self.machine(1), Self.machine(2))
        var third = Self.machine(3)
        Self.exchange(&one, &third)
        Self.exchange(&other, &third)
        Self.exchange(&one, &other)
        var dead = ByteWriter()
        GossipHead(
            format: 1, versions: .current, kind: .update, cluster: ScriptedPeers.cluster,
            node: NodeID(3), epoch: LivenessEpoch(1), number: 0
        ).encode(into: &dead)
        GossipUpdateFormat.encode(ScriptedPeers.memberUpdate(NodeID(3), .dead), into: &dead)
        dead.withSpan { one.receive($0, from: one.address, Self.now, Self.wallTime) }
        #expect(one.member(NodeID(3))?.state == .dead)
        Self.exchange(&other, &one)
        #expect(other.member(NodeID(3))?.state == .suspect)
    }

    @Test("a copied data directory is reported, whichever node the copy contacts")
    func copy() {
        var (first, seed) = (Self.machine(1), Self.machine(2))
        Self.exchange(&first, &seed)
        _ = seed.takeActions()
        var copy = Self.machine(1) { $0.address = ScriptedPeers.address(of: NodeID(9)) }
        Self.exchange(&copy, &seed)
        #expect(Self.warnings(&copy) == [.refused(.duplicateNode, by: seed.address)])
        #expect(
            Self.warnings(&seed) == [.duplicateNode(NodeID(1), first.address, copy.address)])
        // The copy may also contact the original node directly.
        var other = MembershipMachine(options: copy.options, now: Self.now, seed: 99)
        Self.exchange(&other, &first)
        #expect(
            Self.warnings(&first) == [.ownNodeTaken(by: other.address, isSuperseded: false)])
    }

    @Test("a seed list with only the node itself gives a one-node cluster without warnings")
    func itself() {
        var one = Self.machine(1)
        var same = one
        Self.exchange(&one, &same)
        #expect(Self.warnings(&one).isEmpty && Self.warnings(&same).isEmpty)
        #expect(one.members.count == 1)
    }

    @Test("nodes of different clusters reject each other, and both report it")
    func otherCluster() {
        var one = Self.machine(1)
        let foreign = ClusterID(high: 1, low: 1)
        var other = Self.machine(2) { $0.cluster = foreign }
        Self.exchange(&one, &other)
        #expect(Self.warnings(&one) == [.refused(.otherCluster, by: other.address)])
        #expect(Self.warnings(&other) == [.otherCluster(ScriptedPeers.cluster, at: one.address)])
        #expect(one.members.count == 1 && other.members.count == 1)
        // A node that has no cluster yet joins.
        var new = Self.machine(3) { $0.cluster = .none }
        Self.exchange(&new, &other)
        #expect(new.cluster == foreign && new.members.count == 2)
    }
}
