import Base
import Cluster
import EventLoops
import TestKit
import Testing

@Suite("Unexpected connections to the link port")
struct LinkUnknownPeerTests {
    private func rig(
        _ poller: PollerKind, isBootstrapping: Bool = false, handshakeTime: Duration = .seconds(60)
    ) throws -> LinkRig {
        let rig = try LinkRig(poller, nodes: 1) {
            $0.isBootstrapping = isBootstrapping
            $0.handshakeTime = handshakeTime
            $0.pendingHandshakesMax = 4
        }
        // Nothing listens on that port. The test acts as the peer.
        for handler in rig.nodes[0].handlers {
            handler.links.setPeer(NodeID(2), at: .ip(PeerAddress(.v4Loopback, port: 1)))
        }
        return rig
    }

    private func connections(_ rig: LinkRig) -> Int {
        rig.nodes[0].loops.reduce(0) { $0 + $1.connectionCount }
    }

    private func identity(
        node: UInt64 = 2, worker: UInt16 = 0, life: UInt64 = 5,
        cluster: ClusterID = LinkRig.cluster
    ) -> LinkIdentity {
        LinkIdentity(
            address: WorkerAddress(node: NodeID(node), worker: WorkerIndex(worker)),
            incarnation: LivenessEpoch(life), cluster: cluster)
    }

    private func bytes(_ hello: LinkHello) -> [UInt8] {
        var writer = ByteWriter()
        LinkFormat.encode(hello, into: &writer)
        return writer.array
    }

    /// Sends a hello, either byte by byte or at once. Returns the client and the verdict in the
    /// response.
    private func sendHello(
        _ rig: LinkRig, _ hello: LinkHello, inPieces: Bool = false
    ) -> (client: LoopbackClient, verdict: LinkVerdict?) {
        let client = LoopbackClient(port: rig.nodes[0].port)
        if inPieces {
            for byte in bytes(hello) {
                client.send([byte])
                rig.run(turns: 3) { false }
            }
        } else {
            client.send(bytes(hello))
        }
        rig.run {
            client.read()
            return client.isEnded || client.failure != nil || client.received.count >= 49
        }
        guard
            case .whole(let welcome, _) = client.take().withUnsafeBytes({ LinkFormat.welcome($0) })
        else { return (client, nil) }
        return (client, welcome.verdict)
    }

    @Test("a rejected handshake gets a response with the reason", arguments: PollerKind.backends)
    func verdicts(poller: PollerKind) throws {
        let rig = try rig(poller)
        let own = NodeID(1)
        var newer = LinkHello(identity(), to: own)
        (newer.version, newer.compatibleFrom) = (99, 98)
        var compatible = LinkHello(identity(), to: own)
        compatible.version = 99
        let foreign = identity(cluster: ClusterID(high: 7, low: 8))
        let cases: [(LinkHello, LinkVerdict)] = [
            (LinkHello(identity(), to: own), .welcome), (compatible, .welcome),
            (newer, .version), (LinkHello(foreign, to: own), .foreignCluster),
            (LinkHello(identity(), to: NodeID(3)), .wrongNode),
            (LinkHello(identity(node: 4), to: own), .unknownNode),
            (LinkHello(identity(node: 1), to: own), .duplicateID),
            (LinkHello(identity(worker: 5000), to: own), .limit),
        ]
        for (hello, verdict) in cases {
            for inPieces in [false, true] {
                let response = sendHello(rig, hello, inPieces: inPieces)
                #expect(response.verdict == verdict)
                response.client.close()
            }
        }
        let told = rig.nodes[0].handlers.flatMap(\.events).contains {
            if case .turnedAway(_?, _) = $0 { true } else { false }
        }
        #expect(told, "no rejected peer was reported")
    }

    @Test("a peer below the oldest version is refused until the cluster is known to have left it")
    func unfinalized() throws {
        let rig = try rig(.epoll)
        let supported = VersionRange.supported
        var hello = LinkHello(identity(), to: NodeID(1))
        hello.versions = VersionRange(oldest: .backlogs, newest: .purges)
        #expect(supported.conflict(with: hello.versions).contains("finalize with 0.11.0"))
        for (active, verdict) in [(.backlogs, .version), (supported.oldest, .welcome)]
            as [(ClusterVersion, LinkVerdict)]
        {
            for handler in rig.nodes[0].handlers { handler.links.require(active) }
            let response = sendHello(rig, hello)
            #expect(response.verdict == verdict)
            response.client.close()
        }
    }

    @Test("a copy of a running node is rejected, even if it claims a later epoch")
    func copy() throws {
        let rig = try LinkRig(.epoll, nodes: 2)
        rig.meet()
        #expect(
            rig.run {
                rig.nodes[0].handlers.allSatisfy { handler in
                    handler.events.contains { if case .reachable = $0 { true } else { false } }
                }
            })
        let hello = LinkHello(identity(life: 99), to: NodeID(1), from: .ip(.v4Loopback, port: 9))
        #expect(sendHello(rig, hello).verdict == .duplicateID)
    }

    @Test(
        "a node's old epoch is rejected after a newer one was seen, except during bootstrap",
        arguments: [(false, LinkVerdict.outdated), (true, .welcome)])
    func outdated(isBootstrapping: Bool, verdict: LinkVerdict) throws {
        let rig = try rig(.epoll, isBootstrapping: isBootstrapping)
        rig.nodes[0].stalled = nil
        // Any loop may accept a connection, so make sure that each has seen the new epoch first.
        for _ in 0..<40 { _ = sendHello(rig, LinkHello(identity(life: 6), to: NodeID(1))) }
        #expect(sendHello(rig, LinkHello(identity(life: 5), to: NodeID(1))).verdict == verdict)
    }

    @Test(
        "random bytes close the connection and leak no memory", arguments: PollerKind.backends,
        Seed.series(6))
    func randomBytes(poller: PollerKind, seed: Seed) throws {
        let rig = try rig(poller, handshakeTime: .milliseconds(200))
        var random = seed.random()
        for round in 0..<120 {
            let client = LoopbackClient(port: rig.nodes[0].port)
            var sent: [UInt8] = []
            // A third of the connections start with a valid hello, and a third with a corrupt one.
            if round % 3 > 0 {
                sent = bytes(LinkHello(identity(), to: NodeID(1)))
                if round % 3 == 2 { sent[random.below(sent.count)] ^= 1 << UInt8(random.below(8)) }
            }
            sent += (0..<random.below(3000)).map { _ in UInt8(truncatingIfNeeded: random.next()) }
            client.send(sent)
            rig.run(turns: random.below(20)) { false }
            if random.chance(percent: 50) { client.reset() } else { client.close() }
        }
        #expect(rig.run { connections(rig) == 0 })
        #expect(rig.nodes[0].handlers.allSatisfy { $0.blocks.isEmpty })
        #expect(rig.nodes[0].loops.reduce(0) { $0 + $1.blockBytes } < 100_000)
    }

    @Test("malformed frames close the link", arguments: PollerKind.backends)
    func damagedFrames(poller: PollerKind) throws {
        let rig = try rig(poller)
        let huge: [UInt8] = [0xFF, 0xFF, 0xFF, 0xFF, 0, 0, 0, 0, 2]
        let wrongCheck: [UInt8] = [0, 0, 0, 5, 1, 2, 3, 4, 6]
        let tooShort: [UInt8] = [0, 0, 0, 1, 0]
        for bytes in [huge, wrongCheck, tooShort] {
            let (client, verdict) = sendHello(rig, LinkHello(identity(), to: NodeID(1)))
            #expect(verdict == .welcome)
            client.send(bytes)
            rig.run {
                client.read()
                return client.isEnded || client.failure != nil
            }
            #expect(client.isEnded || client.failure != nil)
        }
    }

    @Test(
        "connections without a handshake are limited in number and closed after a timeout",
        arguments: PollerKind.backends)
    func silent(poller: PollerKind) throws {
        let rig = try rig(poller, handshakeTime: .milliseconds(200))
        let clients = (0..<40).map { _ in LoopbackClient(port: rig.nodes[0].port) }
        rig.run(turns: 200) { false }
        #expect(connections(rig) <= 2 * 4 + 3)
        rig.run {
            for client in clients { client.read() }
            return clients.allSatisfy { $0.isEnded || $0.failure != nil }
        }
        #expect(clients.allSatisfy { $0.isEnded || $0.failure != nil })
    }
}
