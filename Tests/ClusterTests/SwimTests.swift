import Base
import Cluster
import TestKit
import Testing

/// The rules of the paper: Das, Gupta, Motivala, "SWIM: Scalable Weakly-consistent Infection-style
/// Process Group Membership Protocol".
@Suite("SWIM")
struct SwimTests {
    @Test("each member is pinged once in a round, in a new order every round")
    func rounds() {
        var peers = ScriptedPeers(peers: 8)
        let pings = peers.runWithAcks(.seconds(8 * 4)).filter { $0.head.kind == .ping }
        let rounds = stride(from: 0, to: pings.count - 7, by: 8).map { start in
            pings[start..<start + 8].map(\.to)
        }
        #expect(rounds.count >= 4)
        for round in rounds { #expect(Set(round).count == 8) }
        #expect(Set(rounds).count == rounds.count)
    }

    @Test("an unresponsive member is probed indirectly, then suspected, then declared dead")
    func detection() {
        var peers = ScriptedPeers(peers: 6)
        let silent = NodeID(3)
        let sent = peers.runWithAcks(.seconds(20), except: [silent])
        let helpers = sent.filter { $0.head.kind == .pingRequest }
        #expect(helpers.allSatisfy { $0.about == silent && $0.to != silent })
        #expect(Set(helpers.prefix(3).map(\.to)).count == 3)
        #expect(peers.told(silent) == [.suspect, .dead])
        for node in [1, 2, 4, 5, 6] as [UInt64] { #expect(peers.told(NodeID(node)).isEmpty) }
    }

    @Test("an ack relayed by an indirect prober counts like a direct ack")
    func indirectAck() {
        var peers = ScriptedPeers(peers: 4)
        let hidden = NodeID(2)
        let sent = peers.run(.seconds(20)) { peers, message in
            if message.head.kind == .ping, message.to != hidden { peers.respond(message) }
            if message.head.kind == .pingRequest { peers.respond(message, from: message.to) }
        }
        #expect(sent.contains { $0.head.kind == .pingRequest && $0.about == hidden })
        #expect(peers.told(hidden).isEmpty)
        #expect(peers.machine.health.points == 0)
    }

    @Test("an ack with the wrong number or from the wrong member is ignored")
    func wrongAck() {
        var peers = ScriptedPeers(peers: 1)
        _ = peers.run(.seconds(2)) { peers, message in
            guard message.head.kind == .ping else { return }
            peers.sendMessage(
                peers.head(.ack, from: message.to, number: message.head.number &+ 1),
                about: message.to)
            peers.sendMessage(
                peers.head(.ack, from: NodeID(9), number: message.head.number), about: NodeID(9))
        }
        #expect(peers.told(NodeID(1)).first == .suspect)
    }

    @Test("an indirect prober forwards the ack with the requester's number")
    func helping() {
        var peers = ScriptedPeers(peers: 3)
        let (origin, target) = (NodeID(1), NodeID(2))
        let ping = peers.sendMessage(
            peers.head(.pingRequest, from: origin, number: 77), about: target,
            at: ScriptedPeers.address(of: target))
        #expect(ping.map(\.head.kind) == [.ping] && ping.first?.to == target)
        guard let ping = ping.first else { return }
        let forwarded = peers.sendMessage(
            peers.head(.ack, from: target, number: ping.head.number), about: target)
        #expect(forwarded.map(\.head.kind) == [.ack])
        #expect(forwarded.first?.to == origin && forwarded.first?.head.number == 77)
        #expect(forwarded.first?.about == target)
    }

    @Test("a ping for a node that previously had this address gets no response")
    func oldAddress() {
        var peers = ScriptedPeers(peers: 1)
        let other = peers.sendMessage(
            peers.head(.ping, from: NodeID(1), number: 5), about: NodeID(55))
        #expect(other.isEmpty)
        let own = peers.sendMessage(
            peers.head(.ping, from: NodeID(1), number: 5), about: ScriptedPeers.own)
        #expect(own.map(\.head.kind) == [.ack] && own.first?.head.number == 5)
    }

    @Test(
        "the update with the highest epoch, incarnation and state wins, in any order",
        arguments: Seed.series(50))
    func order(seed: Seed) {
        var random = seed.random()
        let node = NodeID(2)
        var statements: [MemberUpdate] = []
        for _ in 0..<8 {
            let states: [MemberState] = [.alive, .suspect, .dead, .left]
            var memberUpdate = ScriptedPeers.memberUpdate(
                node, states[random.below(4)], incarnation: UInt32(random.below(4)), by: NodeID(3))
            memberUpdate.epoch = LivenessEpoch(UInt64(1 + random.below(2)))
            statements.append(memberUpdate)
        }
        let last = (statements + [ScriptedPeers.alive(node)]).max { $0.rank < $1.rank }
        for _ in 0..<3 {
            var peers = ScriptedPeers(peers: 3)
            for memberUpdate in statements.shuffled(using: &random) { peers.hear([memberUpdate]) }
            #expect(peers.state(of: node) == last?.state)
            #expect(peers.machine.member(node)?.epoch == last?.epoch)
        }
    }

    @Test("a member that is suspected or declared dead refutes it with a higher incarnation")
    func refutation() {
        for state in [MemberState.suspect, .dead] {
            var peers = ScriptedPeers(peers: 3)
            let response = peers.sendMessage(
                peers.head(.ping, from: NodeID(1), number: 1), about: ScriptedPeers.own,
                [
                    ScriptedPeers.memberUpdate(
                        ScriptedPeers.own, state, incarnation: 4, by: NodeID(1))
                ])
            let objection = response.first?.memberUpdate(about: ScriptedPeers.own)
            #expect(objection?.state == .alive && objection?.incarnation == 5)
            #expect(peers.state(of: ScriptedPeers.own) == .alive)
            // The refutation also goes to other members, not only to the sender of the ping.
            let told = peers.runWithAcks(.seconds(2)).filter {
                $0.memberUpdate(about: ScriptedPeers.own)?.incarnation == 5
            }
            #expect(Set(told.map(\.to)).count >= 2)
        }
    }

    @Test("each update is retransmitted a bounded number of times", arguments: [3, 20, 150])
    func repetitions(count: Int) {
        var peers = ScriptedPeers(peers: count)
        _ = peers.runWithAcks(.seconds(60))
        let node = NodeID(900)
        peers.hear([ScriptedPeers.alive(node)])
        let sent = peers.runWithAcks(.seconds(60)).filter { $0.memberUpdate(about: node) != nil }
        #expect(sent.count == MemberScale.repetitions(members: count + 2, factor: 4))
    }

    @Test("updates are packed into datagrams within the size limit, least transmitted first")
    func packing() {
        var peers = ScriptedPeers(peers: 300) { $0.probeInterval = .seconds(3_600) }
        var sizes: [Int] = []
        var counts: [NodeID: Int] = [:]
        for _ in 0..<20 {
            peers.now = peers.now + .milliseconds(100)
            peers.machine.tick(peers.now)
            for case .send(let bytes, _) in peers.machine.takeActions() {
                sizes.append(bytes.count)
                let update = bytes.withRawSpan { span -> [GossipUpdate] in
                    var reader = ByteReader(offset: GossipHead.byteCount, end: span.byteCount)
                    let kind = GossipKind(rawValue: bytes[3])
                    if kind != .update { _ = try? reader.take(kind == .pingRequest ? 15 : 8) }
                    var update: [GossipUpdate] = []
                    while let next = try? GossipUpdateFormat.decode(span, reader: &reader) {
                        update.append(next)
                    }
                    return update
                }
                for case .member(let memberUpdate) in update {
                    counts[memberUpdate.node, default: 0] += 1
                }
            }
        }
        #expect(sizes.allSatisfy { $0 <= MembershipLimits.messageBytesMax })
        #expect(sizes.contains { $0 > MembershipLimits.messageBytesMax - 60 })
        let told = (1...300).map { counts[NodeID($0), default: 0] }
        #expect((told.max() ?? 0) - (told.min() ?? 0) <= 1)
    }
}
