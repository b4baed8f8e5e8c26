import Base
import Foundation
import KV
import MQTT
import NodeAPI
import NodeRuntime
import NodeServices
import NodeSetup
import TestKit
import Testing

/// Runs several nodes in the test process, with real sockets between them and data on disk.
@Suite("Nodes over links", .serialized)
struct ClusterNodeTests {
    private let directory: TemporaryDirectory

    init() throws { directory = try TemporaryDirectory("cluster") }

    private func address(_ name: String) -> ListenAddress {
        .unix(path: directory.path + "/links-" + name)
    }

    /// Starts a node whose data directory is derived from `name`. The node is serving when this
    /// returns.
    private func serve(
        _ name: String, at position: String? = nil, nodes: [String] = [], join: [String] = [],
        hasLeft: Latch? = nil, change: (inout NodeOptions) -> Void = { _ in }
    ) throws -> ServingNode {
        try DurabilityTests.serve(directory, "data-" + name) { configuration in
            configuration.listeners = [
                ListenerConfiguration(
                    name: "links", kind: .links, address: address(position ?? name))
            ]
            configuration.cluster.nodes = nodes.map { .address(address($0)) }
            configuration.cluster.join = join.map { .address(address($0)) }
        } change: { options in
            options.seed = UInt64(Checksum.crc32c(Array(name.utf8))) << 20
            options.itself = PeerDirectory.Node(version: "test", clientAddress: "\(name).example")
            if let hasLeft { options.hasLeft = { hasLeft.open() } }
            change(&options)
        }
    }

    /// Starts the nodes concurrently, because none becomes ready before the others are up. The node
    /// `moved` starts at a different address than in its last run.
    private func found(
        _ names: [String], moved: String? = nil, counts: [String: RangeCounts] = [:],
        votersMax: Int? = nil
    ) throws -> [ServingNode] {
        let started = Guarded<[String: Result<ServingNode, any Error>]>([:])
        let done = Latch()
        for name in names {
            Thread.detachNewThread {
                let result = Result {
                    try serve(name, at: name == moved ? "elsewhere" : nil, nodes: names) {
                        $0.rangeCounts = counts[name] ?? $0.rangeCounts
                        $0.votersMax = votersMax ?? $0.votersMax
                    }
                }
                let isLast = started.withLock { results in
                    results[name] = result
                    return results.count == names.count
                }
                if isLast { done.open() }
            }
        }
        done.wait()
        let results = started.withLock { $0 }
        return try names.compactMap { try results[$0]?.get() }
    }

    private func ask(
        _ node: ServingNode, _ request: NodeRequest, _ target: AdminGateway.Target = .any(0)
    ) -> AdminResponse? {
        let response = Guarded<AdminResponse?>(nil)
        let isThere = Latch()
        node.adminGateway.ask(request, target) { told in
            response.withLock { $0 = told }
            isThere.open()
        }
        isThere.wait()
        return response.withLock { $0 }
    }

    private func nodes(_ node: ServingNode) -> [AdminNode] {
        (try? node.call { $0.status($1) }.get().nodes) ?? []
    }

    private func itself(_ node: ServingNode) -> AdminNode? { nodes(node).first { $0.isAnswering } }

    /// Repeats the removal until it has the expected outcome. Each attempt goes through the Raft
    /// log.
    private func expectRemoval(
        of id: NodeID, isForced: Bool = false, at node: ServingNode, failure: AdminFailure? = nil
    ) {
        var last: AdminFailure?
        let isAnswered = Patience.waits {
            last = node.call { $0.remove(id, isForced: isForced, $1) }.failure
            return last == failure
        }
        #expect(isAnswered, "the removal of \(id) ended with \(String(describing: last))")
    }

    /// Creates a persistent session with one queued message.
    private func store(_ payload: UInt8, for clientID: String, _ node: ServingNode) {
        let (subscriber, _) = DurabilityTests.resume(node, clientID)
        subscriber.send(ClientPackets.subscribe("for/\(clientID)", qos: .atLeastOnce))
        #expect(subscriber.next()?.first == 0x90)
        subscriber.send([0xE0, 0])
        #expect(subscriber.next() == nil)
        let publisher = node.open(.v5, "publisher").client
        publisher.send(ClientPackets.publish("for/\(clientID)", [payload], qos: .atLeastOnce))
        #expect(publisher.next()?.first == 0x40)
    }

    @Test("a node that others may join publishes its $SYS topics under its own ID")
    func sysTopics() throws {
        let node = try serve("a") { options in
            options.sysTopics = SysTopicOptions(
                interval: .milliseconds(10), tenant: .standard, version: "test")
        }
        let id = try #require(itself(node)).node.rawValue
        let watcher = node.open(.v5, "watcher").client
        watcher.send(ClientPackets.subscribe("$SYS/broker/nodes/\(id)/version", qos: .atMostOnce))
        // A message may come before the SUBACK (MQTT 5.0, 3.8.4).
        var packet = try #require(watcher.next())
        if packet[0] == 0x90 { packet = try #require(watcher.next()) }
        #expect(packet[0] >> 4 == 3 && Array(packet.suffix(4)) == Array("test".utf8))
    }

    @Test("a subscriber on one node receives messages published on another")
    func publishAcrossNodes() throws {
        let nodes = try found(["a", "b", "c"])
        try #require(nodes.count == 3)
        let subscribers = nodes.enumerated().map { number, node in
            node.open(.v5, "subscriber-\(number)").client
        }
        for subscriber in subscribers {
            subscriber.send(ClientPackets.subscribe("news/#", qos: .atLeastOnce))
            #expect(subscriber.next()?.first == 0x90)
        }
        for (number, node) in nodes.enumerated() {
            let publisher = node.open(.v5, "publisher-\(number)").client
            publisher.send(
                ClientPackets.publish("news/\(number)", [UInt8(number)], qos: .atLeastOnce))
            #expect(publisher.next()?.first == 0x40)
            for subscriber in subscribers { #expect(subscriber.next()?.last == UInt8(number)) }
        }
        for node in nodes { node.handle.stop() }
    }

    @Test("a cluster of one grows to three, and the first node leaves with nothing lost")
    func growAndLeave() throws {
        let hasLeft = Latch()
        let first = try serve("first", hasLeft: hasLeft)
        store(1, for: "early", first)
        let second = try serve("second", join: ["first"])
        let third = try serve("third", join: ["second"])
        store(2, for: "late", third)
        let own = try #require(itself(first))
        #expect(nodes(first).count == 3)
        #expect(second.call { $0.remove(own.node, isForced: false, $1) }.failure == .nodeAlive)
        #expect(third.call { $0.leave(own.node, $1) }.failure == nil)
        // Wait until other nodes have replaced it as a voter.
        hasLeft.wait()
        first.stop()
        for (payload, clientID) in [(1, "early"), (2, "late")] as [(UInt8, String)] {
            let (client, hasSession) = DurabilityTests.resume(second, clientID)
            #expect(hasSession && client.next()?.last == payload)
        }
        expectRemoval(of: own.node, at: second, failure: .notFound)
        #expect(nodes(third).count == 2)
        for node in [second, third] { node.handle.stop() }
    }

    @Test("a dead node is removed after a new node has replaced it")
    func replace() throws {
        var nodes = try found(["a", "b", "c"])
        try #require(nodes.count == 3)
        store(3, for: "client", nodes[0])
        let dead = try #require(itself(nodes[0])).node
        nodes.removeFirst().stop()
        let new = try serve("new", join: ["a", "b"])
        expectRemoval(of: dead, at: new)
        let (client, hasSession) = DurabilityTests.resume(new, "client")
        #expect(hasSession && client.next()?.last == 3)
        for node in nodes + [new] { node.handle.stop() }
    }

    @Test("a dead node that a range needs for its quorum can only be removed by force")
    func removeNeeded() throws {
        // Each node is the only voter of some ranges. With only two nodes, all votes would move to
        // the voter of the node registry's range.
        var nodes = try found(["a", "b", "c"], votersMax: 1)
        try #require(nodes.count == 3)
        let ids = nodes.compactMap { itself($0)?.node }
        let keeper = Placement.order(ids, for: .system).first
        let voters = self.nodes(nodes[0]).filter { $0.node != keeper }
        let needed = voters.max { $0.rangesVoted < $1.rangesVoted }?.node
        let position = try #require(ids.firstIndex { $0 == needed })
        nodes.remove(at: position).stop()
        expectRemoval(of: ids[position], at: nodes[0], failure: .nodeNeeded)
        expectRemoval(of: ids[position], isForced: true, at: nodes[0])
        for node in nodes { node.handle.stop() }
    }

    @Test("an initial member that lost its data is rejected and rejoins as a new node")
    func lostData() throws {
        let names = ["a", "b", "c"]
        var nodes = try found(names)
        try #require(nodes.count == 3)
        let lost = try #require(itself(nodes[0])).node
        nodes.removeFirst().stop()
        #expect(throws: StoreError.self) { try serve("empty", at: "a", nodes: names) }
        let new = try serve("empty", at: "a", join: ["b"])
        let own = try #require(itself(new)).node
        #expect(own != lost)
        expectRemoval(of: lost, at: new)
        for node in nodes + [new] { node.handle.stop() }
    }

    @Test("a node that restarts at another address keeps its identity")
    func move() throws {
        let first = try serve("first")
        // The node that holds the data directory must be released before the directory is opened
        // again.
        var second: ServingNode? = try serve("second", join: ["first"])
        if let second { store(4, for: "client", second) }
        let before = nodes(first).map(\.node)
        second?.stop()
        second = nil
        let moved = try serve("second", at: "elsewhere")
        let (client, hasSession) = DurabilityTests.resume(moved, "client")
        #expect(hasSession && client.next()?.last == 4)
        #expect(nodes(first).map(\.node) == before)
        for node in [first, moved] { node.handle.stop() }
    }

    @Test("a node that has moved while all nodes were down is found by the others")
    func moveWhileDown() throws {
        let names = ["a", "b", "c"]
        var cluster = try found(names)
        try #require(cluster.count == 3)
        store(6, for: "client", cluster[0])
        for node in cluster { node.stop() }
        cluster = []
        cluster = try found(names, moved: "a")
        try #require(cluster.count == 3)
        let (client, hasSession) = DurabilityTests.resume(cluster[0], "client")
        #expect(hasSession && client.next()?.last == 6)
        for node in cluster { node.handle.stop() }
    }

    @Test("initial members with different numbers of ranges bootstrap with the highest of each")
    func differentRangeCounts() throws {
        let cluster = try found(
            ["a", "b", "c"],
            counts: [
                "a": RangeCounts(dist: 1, inbox: 6, retain: 1), "b": RangeCounts(each: 1),
                "c": RangeCounts(dist: 2, inbox: 1, retain: 1),
            ])
        try #require(cluster.count == 3)
        store(2, for: "client", cluster[1])
        let (client, hasSession) = DurabilityTests.resume(cluster[2], "client")
        #expect(hasSession && client.next()?.last == 2)
        for node in cluster {
            #expect(itself(node)?.rangesVoted == 10, "2 dist, 6 inbox, 1 retain and 1 system")
        }
        for node in cluster { node.handle.stop() }
    }

    @Test("initial members that disagree on nodes or voters get different cluster IDs")
    func initialMembersAgree() {
        let nodes = ["10.0.0.1:7947", "10.0.0.2:7947"].compactMap { SeedAddress($0) }
        let usual = NodeOptions.clusterID(nodes, votersMax: 3)
        // The ID must be stable, so that nodes that lost their data are still recognized as initial
        // members.
        #expect(usual == ClusterID(high: 0x2AAB_4BC7_8021_92F5, low: 0x17D1_B042_699A_A249))
        #expect(NodeOptions.clusterID(nodes.reversed(), votersMax: 3) == usual)
        #expect(NodeOptions.clusterID(nodes, votersMax: 5) != usual)
        #expect(NodeOptions.clusterID(Array(nodes.prefix(1)), votersMax: 3) != usual)
    }

    @Test("[event serverRedirected] the clients of a stopping node are redirected to another node")
    func redirect() throws {
        let notes = EventRecorder()
        let first = try serve("first") { $0.sinks = [notes] }
        let second = try serve("second", join: ["first"])
        let (modern, _) = first.open(.v5, "modern")
        let (old, _) = first.open(.v311, "old")
        // The metadata arrives by gossip, which needs no configuration, shortly after the link
        // opens.
        let other = try #require(itself(second)).node
        var told: PeerDirectory.Node?
        let isTold = Patience.waits {
            told = nodes(first).first { $0.node == other }?.itself
            return told?.version == "test"
        }
        #expect(isTold && told?.clientAddress == "second.example")
        first.drain()
        #expect(
            modern.next()
                == ClientPackets.packet(
                    0xE0,
                    [0x9C] + ClientPackets.measured([0x1C] + ClientPackets.text("second.example"))
                ))
        #expect(modern.next() == nil && old.next() == nil)
        first.stop()
        // The bystander is also an MQTT 5.0 client.
        #expect(notes.count(.serverRedirected) == 2)
        second.handle.stop()
    }

    @Test("a single node whose links listener was removed keeps running all its ranges")
    func withoutLinks() throws {
        var linked: ServingNode? = try serve("first")
        if let linked { store(5, for: "client", linked) }
        linked?.stop()
        linked = nil
        let alone = try DurabilityTests.serve(directory, "data-first")
        let own = try #require(itself(alone))
        #expect(own.state == .up && own.address.isEmpty)
        var led: UInt64 = 0
        for worker in UInt16(0)...1 {
            let address = WorkerAddress(node: own.node, worker: WorkerIndex(worker))
            guard case .snapshot(let snapshot) = ask(alone, .snapshot, .address(address)) else {
                continue
            }
            led += snapshot[.rangesLed]
        }
        // This includes the node registry's range, whose log would otherwise grow forever.
        #expect(led == UInt64(own.rangesLed))
        alone.stop()
    }

    @Test("a node with another cluster's data is rejected and keeps its data")
    func foreignData() throws {
        let first = try serve("first")
        try serve("other").stop()
        #expect(throws: StoreError.self) { try serve("other", join: ["first"]) }
        store(5, for: "client", first)
        let again = try serve("other")
        #expect(nodes(again).count == 1)
        for node in [first, again] { node.handle.stop() }
    }
}
