import Base
import Broker
import KV
import MQTT
import NodeAPI
import Policy
import Simulation
import Testing

@Suite("Front nodes")
struct FrontNodeTests {
    private static func rig(fronts: Int) -> Rig {
        var options = RigOptions()
        options.roles = [.full, .store, .store] + [NodeRole](repeating: .front, count: fronts)
        (options.nodes, options.workers, options.rangesPerStore) = (3 + fronts, 1, 1)
        options.versions = Array(repeating: .supported, count: options.nodes)
        options.mimicsShell = true
        return Rig(seed: 7, options)
    }

    @Test(
        "when 12 of 15 nodes are lost, they are forgotten, and the others keep serving",
        arguments: [false, true])
    func allLost(isPartition: Bool) throws {
        let rig = Self.rig(fronts: 12)
        let (watcher, device) = (RigClient(rig, "watcher"), RigClient(rig, "device"))
        watcher.connect(to: 0)
        device.connect(to: 3) {
            $0.will = WillMessage(
                topic: Array("gone".utf8), payload: [], qos: .atLeastOnce, retain: false)
        }
        try #require(rig.settle([watcher, device]) { watcher.isConnected && device.isConnected })
        let asked = watcher.subscribe(["gone"])
        try #require(rig.settle([watcher]) { watcher.responses[asked] != nil })
        let placed = rig.host(of: 0).map[.inbox].map(\.configurationVersion)

        if isPartition {
            let ways = (3..<15).flatMap { one in (0..<3).map { Rig.Direction(from: one, to: $0) } }
            rig.severed = Set(ways + ways.map(\.reversed))
        } else {
            for node in 3..<15 { rig.kill(node, losesPower: true) }
        }
        let end = rig.now + .seconds(8)
        _ = rig.settle([watcher], 20_000) {
            rig.now >= end || !rig.rigWorkers[..<3].allSatisfy(\.worker.isReady)
        }
        #expect(rig.now >= end, "a node that stores data was not ready")
        #expect(watcher.isConnected && watcher.received.count == 1)
        #expect(rig.host(of: 0).nodeRegistry.all(.stays).count == 3)

        rig.severed = []
        rig.dead.sorted().forEach(rig.revive)
        #expect(rig.run(20_000) { rig.dead.isEmpty && rig.staleMemberships.isEmpty })
        #expect(rig.run(20_000) { (0..<15).allSatisfy(rig.isServing) })
        #expect(rig.host(of: 0).nodeRegistry.nodes.count == 15)
        #expect(rig.host(of: 0).map[.inbox].map(\.configurationVersion) == placed)
        #expect(rig.roleViolations == [])
    }

    @Test("a node that vanishes while it joins is forgotten")
    func vanishes() throws {
        let rig = Self.rig(fronts: 1)
        rig.kill(3, losesPower: true)
        rig.revive(3)
        try #require(rig.run(20_000) { rig.dead.isEmpty })
        rig.kill(3, losesPower: true)
        #expect(rig.run(40_000) { rig.staleMemberships.isEmpty })
    }

    @Test("the last node that stores data becomes a front node only after another has joined")
    func lastStore() throws {
        let rig = Self.rig(fronts: 1)
        func restart(_ node: Int, as role: NodeRole) {
            rig.kill(node, losesPower: false)
            rig.roles?.configured[node] = role
            rig.revive(node)
        }
        for node in 0..<3 { restart(node, as: .front) }
        try #require(rig.run(20_000) { (0..<3).count(where: rig.isServing) == 2 })
        restart(3, as: .store)
        #expect(rig.run(20_000) { (0..<4).allSatisfy(rig.isServing) })
        #expect(rig.run(20_000) { rig.staleMemberships.isEmpty })
    }

    @Test("a front node that keeps restarting does not hold back postponed wills")
    func postponedWill() throws {
        let rig = Self.rig(fronts: 2)
        let (watcher, device) = (RigClient(rig, "watcher"), RigClient(rig, "device"))
        watcher.connect(to: 0)
        device.connect(to: 3) {
            $0.keepAlive = 4
            $0.will = WillMessage(
                topic: Array("gone".utf8), payload: [], qos: .atLeastOnce, retain: false)
        }
        try #require(rig.settle([watcher, device]) { watcher.isConnected && device.isConnected })
        let asked = watcher.subscribe(["gone"])
        try #require(rig.settle([watcher]) { watcher.responses[asked] != nil })
        _ = RigAdminClient(rig).call { $0.drain(rig.id(of: 3), isDrained: true, $1) }
        var counts: [Int] = []
        for _ in 0..<4 {
            rig.kill(4, losesPower: false)
            rig.revive(4)
            let end = rig.now + .seconds(3)
            _ = rig.settle([watcher, device]) { rig.now >= end }
            counts.append(watcher.received.count)
        }
        #expect(counts.first == 0 && counts.last == 1)
    }

    @Test("queues are limited by the disks of the nodes that store them")
    func disks() {
        let (directory, load) = (PeerDirectory(), NodeLoad())
        var registry = NodeRegistry()
        for number in 1...6 {
            var (member, peer) = (NodeRegistry.Node(), PeerDirectory.Node())
            (member.isOver, member.role) = (false, number > 3 ? .front : .store)
            (peer.isAlive, peer.isDiskFull) = (number <= 3, number == 1)
            peer.storage = PeerDirectory.Storage(budget: 9_000, free: number * 1_000)
            registry.restore(NodeID(UInt64(number)), member)
            directory[NodeID(UInt64(number))] = peer
        }
        load.relyOnPeerStorage()
        #expect(load.awaitsPeerStorage)
        directory.follow(registry)
        directory.reportDisks(to: load)
        var limits = NodeLimits()
        limits.diskReserve = 0
        #expect(!load.isDiskFull && !load.awaitsPeerStorage)
        #expect(load.queueSpace(limits).budget == 9_000 && load.queueSpace(limits).left == 2_000)
    }

    @Test("the end of a front node is reported even if the next one already has its ID")
    func events() {
        var (watch, front) = (MembershipWatch(), NodeRegistry.Node())
        (front.role, front.isOver, front.name, front.ticket) = (.front, false, "old", 1)
        watch.recordLink(to: NodeID(9), front.epoch)
        _ = watch.review([NodeID(9): front]) { _ in nil }
        (front.name, front.ticket, front.epoch) = ("new", 2, LivenessEpoch(5))
        let events = watch.review([NodeID(9): front]) { _ in nil }
        let old = ClusterEvent.Member(id: 9, name: "old", address: "")
        let new = ClusterEvent.Member(id: 9, name: "new", address: "")
        #expect(events == [.down(old, .silent), .left(old), .joined(new)])
    }

    @Test("a front node that hears of no cluster starts again")
    func rejoins() {
        var membership = FrontMembership()
        let results = [0, 29, 30].map { (seconds: Int) in
            membership.shouldRejoin(NodeRegistry(), ClusterView(), now: .zero + .seconds(seconds))
        }
        #expect(results == [false, false, true])
    }

    @Test("a front node starts again when most stores are behind it or away, and one is behind")
    func aheadOfStores() throws {
        let rig = Self.rig(fronts: 1)
        try #require(rig.run(20_000) { (0..<4).allSatisfy(rig.isServing) })
        let registry = rig.host(of: 0).nodeRegistry
        let stores = registry.storing(.stays)
        var (membership, view) = (FrontMembership(), ClusterView())
        func isAhead(_ outdated: NodeID...) -> Bool {
            membership.isAheadOfStores(registry, view, outdated: Set(outdated))
        }
        #expect(!isAhead(stores[0]) && isAhead(stores[0], stores[1]))
        view.unreachable = stores
        #expect(!isAhead())
        membership.recordOldEpoch(of: stores[2], registry)
        #expect(isAhead())
        membership.recordLink(to: stores[2])
        #expect(!isAhead())
    }

    @Test(
        "a front node waits for stores that are away, but not for those that keep refusing it",
        arguments: [0, 1, 40])
    func refused(seconds: Int) throws {
        let rig = Self.rig(fronts: 1)
        try #require(rig.run(20_000) { (0..<4).allSatisfy(rig.isServing) })
        let registry = rig.host(of: 0).nodeRegistry
        var (membership, view) = (FrontMembership(), ClusterView())
        (view.service, view.unreachable) = (.closing, registry.storing(.stays))
        let results = (0..<40).map { (second: Int) -> Bool in
            let now = Instant.zero + .seconds(second)
            if second < seconds { membership.recordUnlinkedStore(at: now) }
            return membership.shouldRejoin(registry, view, now: now)
        }
        #expect(results.firstIndex(of: true) == (seconds == 40 ? 30 : nil))
    }

    @Test("only a front node believes what a front node says about the members")
    func heeded() throws {
        let rig = Self.rig(fronts: 2)
        try #require(rig.run(20_000) { (0..<5).allSatisfy(rig.isServing) })
        let nodes = (0..<5).map { rig.host(of: $0).address.node }
        let (store, front) = (rig.rigWorkers[1].worker, rig.rigWorkers[3].worker)
        #expect(store.heeds(nodes[0]) && !store.heeds(nodes[4]) && front.heeds(nodes[4]))
    }

}
