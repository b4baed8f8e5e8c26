import Base
import Broker
import KV
import MQTT
import Policy
import Simulation
import Testing

@Suite("Broken links, lost quorums and readiness")
struct BrokenLinkTests {
    /// A cluster with one worker and one client on each node.
    private struct Cluster {
        let rig: Rig
        let clients: [RigClient]

        init(_ nodes: Int) {
            var options = RigOptions()
            (options.nodes, options.workers, options.rangesPerStore) = (nodes, 1, 2)
            options.versions = Array(repeating: .supported, count: nodes)
            options.mimicsShell = true
            let rig = Rig(seed: 3, options)
            self.rig = rig
            clients = (0..<nodes).map { RigClient(rig, "client-\($0)") }
            for (node, client) in clients.enumerated() { client.connect(to: node) }
            pass(seconds: 1)
        }

        func pass(seconds: Int, with others: [RigClient] = []) {
            let end = rig.now + .seconds(seconds)
            #expect(rig.settle(clients + others, 100_000) { rig.now >= end })
        }

        func worker(_ node: Int) -> Worker { rig.rigWorkers[node].worker }

        var connected: [Int] { clients.indices.filter { clients[$0].isConnected } }

        func connack(from node: Int) -> ReasonCode? {
            let client = RigClient(rig, "new-\(node)")
            client.connect(to: node)
            _ = rig.settle([client], 200) { client.connack != nil }
            return client.connack?.reasonCode
        }
    }

    @Test("[event linkBroken, linkRestored] one end of a broken link is excluded until it heals")
    func bridge() {
        let cluster = Cluster(3)
        let host = cluster.worker(2).host
        var watch = BrokenLinkWatch()
        let (from, to) = (
            ClusterEvent.Member(id: 1, name: "", address: "127.0.0.1:1"),
            ClusterEvent.Member(id: 2, name: "", address: "127.0.0.1:2")
        )
        cluster.rig.severed = [Rig.Direction(from: 0, to: 1)]
        cluster.pass(seconds: 8)
        #expect(cluster.connected == [0, 2] && host.nodeRegistry.alive.count == 2)
        #expect((0..<3).map(cluster.connack) == [.success, .serverUnavailable, .success])
        #expect(!cluster.worker(1).host.leadsForOthers && cluster.rig.reviveEnded().isEmpty)
        var events = watch.review(host.clusterView, host.nodeRegistry)
        // A link that is silent in one direction is closed, and cannot be opened again.
        let ways = [(from, to), (to, from)]
        #expect(events == ways.map { .linkBroken(from: $0, to: $1, excluded: [to]) })

        cluster.rig.severed = []
        cluster.pass(seconds: 2)
        #expect(cluster.rig.reviveEnded() == [1])
        cluster.pass(seconds: 3)
        #expect(cluster.connected == [0, 2] && cluster.connack(from: 1) == .success)
        events = watch.review(host.clusterView, host.nodeRegistry)
        #expect(events == ways.map { .linkRestored(from: $0, to: $1) })
    }

    @Test("an excluded node is fenced even if it reaches the leader of system", arguments: 0..<3)
    func fence(third: Int) {
        let cluster = Cluster(3)
        let (one, other) = ((third + 1) % 3, (third + 2) % 3)
        cluster.rig.severed = [
            Rig.Direction(from: one, to: other), Rig.Direction(from: other, to: one),
        ]
        cluster.pass(seconds: 6)
        let host = cluster.worker(third).host
        #expect(host.clusterView.excluded.count == 1 && host.nodeRegistry.alive.count == 2)
    }

    @Test("the majority serves although it reaches two voters and the leader only over detours")
    func detours() {
        let cluster = Cluster(5)
        // The voters of `system` are 0, 1 and 2. The links left are 0-1, 1-4, and all among 2 to 4.
        let cuts = [(0, 2), (0, 3), (0, 4), (1, 2), (1, 3)]
        cluster.rig.severed = Set(
            cuts.flatMap { [Rig.Direction(from: $0, to: $1), Rig.Direction(from: $1, to: $0)] })
        cluster.pass(seconds: 9)
        #expect(cluster.connected == [2, 3, 4])
        for node in 2...4 {
            #expect(cluster.connack(from: node) == .success)
            #expect(cluster.worker(node).isReady && cluster.worker(node).leaderless.isEmpty)
        }
    }

    @Test("a node without a quorum refuses new clients, and later closes the others")
    func cutOff() {
        let cluster = Cluster(3)
        cluster.rig.cutOff = [2]
        cluster.pass(seconds: 3)
        #expect(cluster.connack(from: 2) == .serverUnavailable && cluster.connected.count == 3)
        cluster.pass(seconds: 8)
        #expect(cluster.connected == [0, 1])
        #expect(cluster.clients[2].disconnect?.reasonCode == .serverShuttingDown)
    }

    @Test("the last node stops without waiting for commands that cannot commit")
    func lastNode() {
        let cluster = Cluster(3)
        _ = cluster.clients[2].subscribe(["a"])
        cluster.pass(seconds: 1)
        for node in 0...1 { cluster.rig.kill(node, losesPower: false) }
        cluster.worker(2).drain()
        cluster.pass(seconds: 1)
        #expect(!cluster.worker(2).isDrained)
        cluster.pass(seconds: 2)
        #expect(cluster.worker(2).isDrained)
    }

    @Test("when the nodes stop one by one, the wills of the last one are postponed too")
    func lastWills() {
        let cluster = Cluster(3)
        let rig = cluster.rig
        let (watcher, devices) = (RigClient(rig, "watcher"), ["a", "b"].map { RigClient(rig, $0) })
        for device in devices {
            device.connect(to: 2) {
                $0.keepAlive = 4
                $0.will = WillMessage(
                    topic: Array("will".utf8), payload: $0.clientID, qos: .atLeastOnce,
                    retain: false)
            }
        }
        watcher.connect(to: 0, cleanStart: false, expirySeconds: 600)
        _ = watcher.subscribe(["will"], qos: .atLeastOnce)
        cluster.pass(seconds: 1, with: devices + [watcher])
        for node in 0...2 {
            #expect(devices[0].isConnected == (node < 2) && cluster.clients[2].isConnected)
            cluster.worker(node).drain()
            rig.beginShutdown(node)
            let worker = cluster.worker(node)
            #expect(
                rig.settle(cluster.clients + devices + [watcher], 100_000) {
                    worker.isDrained && !worker.host.leadsForOthers
                })
            cluster.pass(seconds: node == 0 ? 1 : 0, with: devices)
            rig.kill(node, losesPower: false)
        }
        (0...2).forEach(rig.revive)
        #expect(rig.run(100_000) { rig.isServing(0) })
        devices[0].connect(to: 0)
        watcher.connect(to: 0, cleanStart: false, expirySeconds: 600)
        cluster.pass(seconds: 9, with: devices + [watcher])
        #expect(watcher.received.map(\.payload) == ["b"])
    }

    @Test("a stopping node waits for a voter that is catching up, which is not ready until then")
    func catchUp() {
        let cluster = Cluster(3)
        let (rig, stopping) = (cluster.rig, cluster.worker(0))
        rig.kill(2, losesPower: false)
        cluster.pass(seconds: 4)
        stopping.drain()
        // The node is heard, but gets no entries.
        rig.revive(2)
        #expect(rig.run(100) { rig.hasOpenedLinks(of: 2) })
        rig.severed = [Rig.Direction(from: 0, to: 2), Rig.Direction(from: 1, to: 2)]
        stopping.sendNodeRegistry(to: NodeID(3))
        for block in stopping.sendBuffer.blocks where block.address.node == NodeID(3) {
            cluster.worker(2).mail(block.bytes.bytes, from: stopping.address)
        }
        cluster.pass(seconds: 1)
        #expect(cluster.worker(2).host.isCatchingUp && !stopping.isDrained)
        #expect(stopping.host.clusterView.lagging == [NodeID(3)])
        rig.severed = []
        cluster.pass(seconds: 3)
        #expect(cluster.worker(2).isReady && stopping.isDrained)
    }
}
