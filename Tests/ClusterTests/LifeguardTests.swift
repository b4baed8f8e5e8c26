import Base
import Cluster
import Testing

/// The rules of the paper: Dadgar, Phillips, Currey, "Lifeguard: Local Health Awareness for More
/// Accurate Failure Detection".
@Suite("Lifeguard")
struct LifeguardTests {
    @Test("a node that hears from no peer or indirect prober lowers its health and probes slower")
    func selfDoubt() {
        var peers = ScriptedPeers(peers: 20)
        _ = peers.run(.seconds(20))
        #expect(peers.machine.health.points == LocalHealth.pointsMax)
        let before = peers.machine.counters.probes
        _ = peers.run(.seconds(45))
        let interval = Duration.milliseconds(500) * (LocalHealth.pointsMax + 1)
        #expect(
            peers.machine.counters.probes - before <= UInt64(Duration.seconds(45) / interval) + 1)
    }

    @Test("nacks from indirect probers keep local health good")
    func nacks() {
        var peers = ScriptedPeers(peers: 8)
        _ = peers.runWithAcks(.seconds(30), except: [NodeID(4)])
        #expect(peers.told(NodeID(4)) == [.suspect, .dead])
        #expect(peers.machine.health.points == 0)
    }

    @Test("an indirect prober sends a nack before the requester times out, and forwards a late ack")
    func sendsNack() throws {
        var peers = ScriptedPeers(peers: 3) { $0.probeInterval = .seconds(5) }
        let ping = peers.sendMessage(
            peers.head(.pingRequest, from: NodeID(1), number: 77), about: NodeID(2),
            at: ScriptedPeers.address(of: NodeID(2)))
        let nacks = peers.run(.milliseconds(200)).filter { $0.head.kind == .nack }
        #expect(nacks.map(\.head.number) == [77] && nacks.first?.about == NodeID(2))
        let number = try #require(ping.first).head.number
        let late = peers.sendMessage(
            peers.head(.ack, from: NodeID(2), number: number), about: NodeID(2))
        #expect(late.map(\.head.kind) == [.ack])
    }

    @Test("an unconfirmed suspicion has a long timeout, and each confirmation shortens it")
    func confirmations() {
        let options = MembershipOptions(
            node: NodeID(1), epoch: LivenessEpoch(1), address: .unknown)
        let now = Instant(nanoseconds: 1)
        var suspicion = Suspicion(by: NodeID(2), at: now, members: 10, options: options)
        var lengths = [suspicion.deadline - now]
        for accuser in [3, 4, 5] as [UInt64] {
            let isNew = suspicion.confirm(by: NodeID(accuser))
            let isAgain = suspicion.confirm(by: NodeID(accuser))
            #expect(isNew && !isAgain)
            lengths.append(suspicion.deadline - now)
        }
        #expect(lengths == [.seconds(12), .seconds(7), .milliseconds(4_080), .seconds(2)])
        let isFurther = suspicion.confirm(by: NodeID(6))
        #expect(!isFurther, "further confirmations are ignored and not forwarded")
    }

    @Test("with too few members to confirm it, a suspicion has the short timeout from the start")
    func fewMembers() {
        let options = MembershipOptions(
            node: NodeID(1), epoch: LivenessEpoch(1), address: .unknown)
        for (count, seconds) in [(2, 2), (4, 2), (5, 12), (1_000, 35)] as [(Int, Int64)] {
            let now = Instant(nanoseconds: 1)
            let suspicion = Suspicion(by: NodeID(2), at: now, members: count, options: options)
            #expect((suspicion.deadline - now).components.seconds == seconds)
        }
    }

    @Test("a message to a suspect carries the suspicion as its first update")
    func buddies() {
        var peers = ScriptedPeers(peers: 4)
        _ = peers.runWithAcks(.seconds(10))
        // More updates than fit in one datagram.
        peers.hear((100...180).map { ScriptedPeers.alive(NodeID($0)) })
        let suspect = NodeID(2)
        peers.hear([ScriptedPeers.memberUpdate(suspect, .suspect, by: NodeID(3))])
        let response = peers.sendMessage(
            peers.head(.ping, from: suspect, number: 3), about: ScriptedPeers.own)
        guard case .member(let first) = response.first?.update.first else {
            Issue.record("no update for the suspect")
            return
        }
        #expect(first.node == suspect && first.state == .suspect)
    }

    @Test("a node that was paused extends its timeouts by the length of the pause")
    func lateness() {
        var peers = ScriptedPeers(peers: 3)
        _ = peers.runWithAcks(.seconds(3))
        peers.hear([ScriptedPeers.memberUpdate(NodeID(2), .suspect, by: NodeID(3))])
        peers.now = peers.now + .seconds(3_600)
        _ = peers.tick()
        #expect(peers.state(of: NodeID(2)) == .suspect)
        #expect(peers.machine.counters.lateTicks == 1)
        #expect(peers.machine.health.points == 1)
        peers.hear([ScriptedPeers.alive(NodeID(2), incarnation: 1)])
        _ = peers.runWithAcks(.seconds(5))
        #expect(peers.told(NodeID(2)) == [.suspect, .alive])
    }

    @Test("a suspect whose refutation was lost is probed again before it is declared dead")
    func lastCall() {
        var peers = ScriptedPeers(peers: 40)
        // Choose the member that was just probed, so that its next regular probe is far off.
        let pings = peers.runWithAcks(.seconds(30)).filter { $0.head.kind == .ping }
        guard let suspect = pings.last?.to else {
            Issue.record("no ping was sent")
            return
        }
        peers.hear([ScriptedPeers.memberUpdate(suspect, .suspect, by: NodeID(3))])
        let asked = peers.runWithAcks(.seconds(2)).filter {
            $0.head.kind == .ping && $0.to == suspect
        }
        #expect(asked.count == 1)
        #expect(asked.first?.memberUpdate(about: suspect)?.state == .suspect)
    }

    @Test("retransmissions and the exchange interval grow with the logarithm of the cluster size")
    func scale() {
        #expect(
            [1, 9, 10, 99, 100, 999, 1_000].map {
                MemberScale.repetitions(members: $0, factor: 4)
            } == [4, 4, 8, 8, 12, 12, 16])
        let interval = Duration.seconds(30)
        #expect(
            [3, 32, 33, 64, 65, 1_000].map {
                Int(MemberScale.exchangeInterval(members: $0, interval) / interval)
            } == [1, 1, 2, 2, 3, 6])
    }
}
