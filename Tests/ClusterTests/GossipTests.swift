import Base
import Cluster
import EventLoops
import TestKit
import Testing

@Suite("Gossip over sockets")
struct GossipTests {
    private static func key(_ fill: UInt8) throws -> ClusterKey {
        try #require(ClusterKey([UInt8](repeating: fill, count: ClusterKey.byteCount)))
    }

    @Test(
        "a node that learns a peer's gossip address needs no seeds", arguments: PollerKind.backends)
    func heardOf(poller: PollerKind) throws {
        let rig = GossipRig(poller)
        var options = GossipRig.options(1)
        options.metadata = { [("name", Array("first".utf8))] }
        let first = try rig.start(options)
        options = GossipRig.options(2)
        options.metadata = { [("name", Array("second".utf8))] }
        let second = try rig.start(options)
        first.gossip.hear(of: second.gossip.advertised)
        second.gossip.hear(of: first.gossip.advertised)
        #expect(
            rig.run {
                first.gossip.member(NodeID(2))?.metadataEntry("name") == Array("second".utf8)
                    && second.gossip.member(NodeID(1))?.metadataEntry("name") == Array("first".utf8)
            })
    }

    @Test(
        "nodes join by host name, share metadata, detect a dead node and accept its restart",
        arguments: PollerKind.backends)
    func life(poller: PollerKind) throws {
        let rig = GossipRig(poller)
        let key = try Self.key(1)
        var first = GossipRig.options(1)
        first.keys = { [key] }
        let seed = try rig.start(first)
        var others: [GossipRig.Node] = []
        for id in 2...4 as ClosedRange<UInt64> {
            var options = GossipRig.options(id)
            options.keys = { [key] }
            options.seeds = ["localhost:\(seed.port)"]
            others.append(try rig.start(options))
        }
        #expect(rig.run { rig.nodes.allSatisfy { $0.present == 4 } })
        seed.gossip.setMetadata([("mqtt", [1, 2]), ("load", [9])])
        #expect(
            rig.run {
                others.allSatisfy { $0.gossip.member(NodeID(1))?.metadataEntry("load") == [9] }
            })
        rig.end(others[2])
        #expect(rig.run { seed.gossip.member(NodeID(4))?.state == .dead })
        var again = GossipRig.options(4, epoch: 2)
        again.keys = { [key] }
        again.seeds = ["127.0.0.1:\(others[0].port)"]
        let returned = try rig.start(again)
        #expect(
            rig.run {
                [seed, others[0], others[1], returned].allSatisfy { node in
                    node.present == 4
                        && node.gossip.member(NodeID(4))?.address.port == returned.port
                }
            })
        #expect(rig.nodes.allSatisfy { $0.eventLog.warnings.isEmpty })
    }

    @Test("a node that leaves is marked as left", arguments: PollerKind.backends)
    func leaving(poller: PollerKind) throws {
        let rig = GossipRig(poller)
        let seed = try rig.start(GossipRig.options(1))
        var options = GossipRig.options(2)
        options.seeds = ["127.0.0.1:\(seed.port)"]
        let other = try rig.start(options)
        #expect(rig.run { rig.nodes.allSatisfy { $0.present == 2 } })
        other.gossip.leave()
        #expect(rig.run { other.eventLog.events.last == .hasLeft })
        #expect(seed.gossip.member(NodeID(2))?.state == .left)
    }

    @Test("nodes without the key cannot join, and the seed reports why")
    func strangers() throws {
        let rig = GossipRig(.epoll)
        var options = GossipRig.options(1)
        let key = try Self.key(1)
        options.keys = { [key] }
        let seed = try rig.start(options)
        for (id, keys) in [(2, []), (3, [try Self.key(2)])] as [(UInt64, [ClusterKey])] {
            var options = GossipRig.options(id)
            options.keys = { keys }
            options.seeds = ["127.0.0.1:\(seed.port)"]
            _ = try rig.start(options)
        }
        func faults() -> Set<CipherFault> {
            Set(
                seed.eventLog.warnings.compactMap { warning in
                    if case .unsealed(let fault, _) = warning { return fault }
                    return nil
                })
        }
        #expect(rig.run { faults() == [.plain, .unknownKey] })
        #expect(rig.nodes.allSatisfy { $0.present == 1 })
    }

    @Test("gossip on a non-loopback address requires a key unless it is configured as insecure")
    func unsecured() throws {
        let rig = GossipRig(.epoll)
        var options = GossipRig.options(1)
        options.listen = PeerAddress(IPAddress(v4: 0), port: 0)
        #expect(throws: GossipError.unsecured(options.listen)) { try rig.start(options) }
        options.isInsecure = true
        let open = try rig.start(options)
        // The node advertises an address at which it can be reached.
        let address = open.gossip.member(NodeID(1))?.address
        #expect(address?.isReachable == true && address?.port == open.port)
        options.seeds = ["node:port"]
        #expect(throws: GossipError.badSeed("node:port")) { try rig.start(options) }
        let taken = GossipRig.options(2)
        let node = try rig.start(taken)
        var same = GossipRig.options(3)
        same.listen = node.gossip.address
        #expect(throws: GossipError.self) { try rig.start(same) }
    }

    @Test(
        "idle, malformed and oversized streams are closed while other peers are served",
        arguments: PollerKind.backends)
    func hostileStreams(poller: PollerKind) throws {
        let rig = GossipRig(poller)
        var options = GossipRig.options(1)
        options.streamTime = .milliseconds(300)
        options.streamsMax = 8
        let seed = try rig.start(options)
        let openings: [[UInt8]] = [
            [], [0, 0], [0xFF, 0xFF, 0xFF, 0xFF], [0, 0, 0, 3, 1, 1, 1], [0, 0, 0, 0],
            [0, 0, 0, 100] + [UInt8](repeating: 1, count: 100), [0, 1, 0, 0] + [1, 1, 1, 16],
        ]
        let silent = [[UInt8]](repeating: [], count: 20)
        let clients = (openings + silent).map { bytes in
            let client = LoopbackClient(port: seed.port)
            _ = client.send(bytes)
            return client
        }
        var joining = GossipRig.options(2)
        joining.seeds = ["127.0.0.1:\(seed.port)"]
        let other = try rig.start(joining)
        #expect(rig.run { seed.present == 2 && other.present == 2 })
        #expect(
            rig.run {
                for client in clients { client.read() }
                return clients.allSatisfy { $0.isEnded || $0.failure != nil }
            })
    }
}
