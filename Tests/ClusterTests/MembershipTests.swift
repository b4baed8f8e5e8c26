import Base
import Cluster
import Testing

@Suite("Membership")
struct MembershipTests {
    private static let cluster = ScriptedPeers.cluster

    @Test("a node that restarts at another address stays the same member, in a new epoch")
    func restart() {
        var peers = ScriptedPeers(peers: 3)
        let node = NodeID(2)
        var again = ScriptedPeers.alive(node)
        again.epoch = LivenessEpoch(2)
        again.address = ScriptedPeers.address(of: NodeID(77))
        peers.hear([again])
        #expect(peers.machine.member(node)?.address == again.address)
        #expect(peers.told(node) == [.alive])
        #expect(peers.machine.presentCount == 4)
        // Updates about the node's earlier epoch are ignored.
        peers.hear([ScriptedPeers.memberUpdate(node, .dead, incarnation: 9)])
        #expect(peers.state(of: node) == .alive)
    }

    @Test("a duplicate node ID is reported, and the first process stays the member")
    func duplicate() {
        var peers = ScriptedPeers(peers: 3)
        var copy = ScriptedPeers.alive(NodeID(2), incarnation: 3)
        copy.address = ScriptedPeers.address(of: NodeID(77))
        for _ in 0..<5 { peers.hear([copy]) }
        let own = ScriptedPeers.address(of: NodeID(2))
        #expect(peers.warnings == [.duplicateNode(NodeID(2), own, copy.address)])
        #expect(peers.machine.member(NodeID(2))?.address == own)
    }

    @Test("a node reports another process with its ID, and goes silent if that has a later epoch")
    func ownDuplicate() {
        var peers = ScriptedPeers(peers: 3)
        var copy = ScriptedPeers.alive(ScriptedPeers.own, incarnation: 3)
        copy.address = ScriptedPeers.address(of: NodeID(77))
        peers.hear([copy])
        #expect(peers.warnings == [.ownNodeTaken(by: copy.address, isSuperseded: false)])
        #expect(!peers.runWithAcks(.seconds(2)).isEmpty)
        copy.epoch = LivenessEpoch(2)
        peers.hear([copy])
        #expect(peers.warnings.last == .ownNodeTaken(by: copy.address, isSuperseded: true))
        #expect(peers.run(.seconds(20)).isEmpty)
        #expect(
            peers.sendMessage(peers.head(.ping, from: NodeID(1)), about: ScriptedPeers.own).isEmpty)
    }

    @Test("a node refutes a later epoch of its own that has ended", arguments: [false, true])
    func ownLaterEpoch(hasLeft: Bool) {
        var peers = ScriptedPeers(peers: 3)
        var later = ScriptedPeers.alive(ScriptedPeers.own, incarnation: 3)
        later.epoch = LivenessEpoch(2)
        later.address = hasLeft ? ScriptedPeers.address(of: NodeID(77)) : peers.machine.address
        if hasLeft { later.state = .left }
        peers.hear([later])
        #expect(peers.warnings.isEmpty && peers.machine.isGossiping)
        let own = peers.machine.member(ScriptedPeers.own)
        #expect(own?.epoch == later.epoch && own?.state == .alive)
    }

    @Test("a node of another cluster is rejected with a reason, and reported once a minute")
    func otherCluster() {
        var peers = ScriptedPeers(peers: 1)
        let other = ClusterID(high: 5, low: 5)
        for number in 0..<10 {
            let response = peers.sendMessage(
                peers.head(.ping, from: NodeID(50), number: UInt32(number), cluster: other),
                about: ScriptedPeers.own, [ScriptedPeers.alive(NodeID(50))])
            #expect(response.map(\.head.kind) == [.refusal])
        }
        let address = ScriptedPeers.address(of: NodeID(50))
        #expect(peers.warnings == [.otherCluster(other, at: address)])
        #expect(peers.machine.member(NodeID(50)) == nil)
        peers.now = peers.now + .seconds(61)
        peers.sendMessage(
            peers.head(.ping, from: NodeID(50), cluster: other), about: ScriptedPeers.own)
        #expect(peers.warnings.count == 2)
        // A rejection never gets a response, so two nodes cannot reject each other forever.
        var refusal = ByteWriter()
        peers.head(.refusal, from: NodeID(50), cluster: other).encode(into: &refusal)
        refusal.append(RefusalReason.otherCluster.rawValue)
        #expect(peers.sendMessage(refusal.array, from: address).isEmpty)
        #expect(peers.warnings.last == .refused(.otherCluster, by: address))
    }

    @Test("a node without a cluster ID adopts it from a known member, not from an unknown node")
    func adopts() {
        var peers = ScriptedPeers(peers: 0) { $0.cluster = .none }
        peers.sendMessage(peers.head(.ping, from: NodeID(1)), about: ScriptedPeers.own)
        #expect(peers.machine.cluster == .none)
        peers.sendMessage(
            peers.head(.update, from: NodeID(1), cluster: .none), [ScriptedPeers.alive(NodeID(1))])
        peers.sendMessage(peers.head(.ping, from: NodeID(1)), about: ScriptedPeers.own)
        #expect(peers.machine.cluster == Self.cluster)
        #expect(peers.events.contains(.joined(Self.cluster)))
    }

    @Test("nodes use the newest format that both support, and reject each other if there is none")
    func versions() {
        var peers = ScriptedPeers(peers: 0) {
            $0.versions = ProtocolVersions(oldest: 2, newest: 4)
        }
        func speak(_ versions: ProtocolVersions, format: UInt8, node: UInt64) -> [UInt8] {
            var head = peers.head(.ping, from: NodeID(node))
            head.versions = versions
            head.format = format
            var writer = ByteWriter()
            head.encode(into: &writer)
            writer.append(bigEndian: ScriptedPeers.own.rawValue)
            var memberUpdate = ScriptedPeers.alive(NodeID(node))
            memberUpdate.versions = versions
            GossipUpdateFormat.encode(memberUpdate, into: &writer)
            return writer.array
        }
        let rows: [(ProtocolVersions, UInt8, UInt8?)] = [
            (ProtocolVersions(oldest: 1, newest: 3), 2, 3),
            (ProtocolVersions(oldest: 4, newest: 9), 4, 4),
            (ProtocolVersions(oldest: 2, newest: 4), 3, 4),
            (ProtocolVersions(oldest: 1, newest: 1), 1, nil),
            (ProtocolVersions(oldest: 5, newest: 6), 5, nil),
        ]
        for (index, row) in rows.enumerated() {
            let node = NodeID(UInt64(index + 1))
            let address = ScriptedPeers.address(of: node)
            let response = peers.sendMessage(
                speak(row.0, format: row.1, node: node.rawValue), from: address)
            #expect(response.first?.head.format == row.2)
            #expect(peers.warnings.contains(.incompatible(row.0, at: address)) == (row.2 == nil))
        }
    }

    @Test("a leaving node notifies its peers and reports when it has left")
    func leaving() {
        var peers = ScriptedPeers(peers: 6)
        _ = peers.runWithAcks(.seconds(3))
        peers.machine.leave(at: peers.now)
        let sent = peers.run(.seconds(3))
        let told = sent.filter { $0.memberUpdate(about: ScriptedPeers.own)?.state == .left }
        #expect(Set(told.map(\.to)).count >= 3)
        #expect(sent.allSatisfy { $0.head.kind == .update })
        #expect(peers.events.last == .hasLeft)
        #expect(peers.run(.seconds(5)).isEmpty)
    }

    @Test("a member that left is not probed again; a failed one is, and gets an exchange on return")
    func healing() {
        var peers = ScriptedPeers(peers: 3)
        peers.hear([
            ScriptedPeers.memberUpdate(NodeID(2), .dead),
            ScriptedPeers.memberUpdate(NodeID(3), .left),
        ])
        _ = peers.runWithAcks(.seconds(60), except: [NodeID(2), NodeID(3)])
        let tried = peers.runWithAcks(.seconds(20), except: [NodeID(2), NodeID(3)])
        let attempt = tried.last { $0.head.kind == .ping && $0.to == NodeID(2) }
        #expect(attempt?.memberUpdate(about: NodeID(2))?.state == .dead)
        #expect(!tried.contains { $0.to == NodeID(3) })
        guard let attempt else { return }
        peers.exchanges = []
        peers.sendMessage(
            peers.head(.ack, from: NodeID(2), number: attempt.head.number), about: NodeID(2),
            [ScriptedPeers.alive(NodeID(2), incarnation: 1)])
        #expect(peers.state(of: NodeID(2)) == .alive)
        #expect(peers.exchanges == [ScriptedPeers.address(of: NodeID(2))])
    }

    @Test("long-gone members are forgotten, and an update about their end does not add them again")
    func forgetting() {
        var peers = ScriptedPeers(peers: 3) {
            $0.healTime = .seconds(100)
            $0.leftTime = .seconds(50)
        }
        let end = [
            ScriptedPeers.memberUpdate(NodeID(2), .dead),
            ScriptedPeers.memberUpdate(NodeID(3), .left),
        ]
        peers.hear(end)
        _ = peers.runWithAcks(.seconds(60), except: [NodeID(2)])
        #expect(peers.machine.members.count == 3)
        _ = peers.runWithAcks(.seconds(60), except: [NodeID(2)])
        #expect(peers.machine.members.count == 2)
        #expect(peers.events.contains(.forgotten(NodeID(2))))
        #expect(peers.events.contains(.forgotten(NodeID(3))))
        peers.hear(end)
        #expect(peers.machine.members.count == 2)
    }

    @Test("the member table does not grow beyond its limit")
    func tableLimit() {
        var peers = ScriptedPeers(peers: MembershipLimits.membersMax + 50)
        #expect(peers.machine.members.count == MembershipLimits.membersMax)
        peers.hear([ScriptedPeers.alive(NodeID(9_999))])
        #expect(peers.machine.member(NodeID(9_999)) == nil)
        #expect(peers.machine.counters.malformed == 0)
    }

    @Test("an unresponsive seed is retried with increasing backoff")
    func seeds() {
        var peers = ScriptedPeers(peers: 0)
        let seed = ScriptedPeers.address(of: NodeID(1))
        peers.machine.setSeeds([seed, .unknown])
        _ = peers.run(.seconds(10))
        let early = peers.exchanges.count
        _ = peers.run(.seconds(600))
        let late = peers.exchanges.count - early
        #expect(early >= 3 && late >= 8 && late <= 20)
        #expect(Set(peers.exchanges) == [seed])
    }
}
