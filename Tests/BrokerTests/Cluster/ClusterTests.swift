import Base
import Inbox
import KV
import MQTT
import Policy
import Simulation
import TestKit
import Testing

@Suite("Several nodes act as one broker")
struct ClusterTests {
    private static func rig(_ nodes: Int, seed: UInt64 = 7) -> Rig {
        var options = RigOptions()
        options.nodes = nodes
        options.workers = 2
        return Rig(seed: seed, options)
    }

    @Test("every QoS crosses nodes in order, once, and is acknowledged", arguments: [2, 3, 4])
    func crossesNodes(nodes: Int) {
        let rig = Self.rig(nodes)
        let publisher = RigClient(rig, "publisher")
        let subscribers = (0..<nodes).map { RigClient(rig, "subscriber-\($0)") }
        publisher.connect(to: 0)
        for (index, subscriber) in subscribers.enumerated() { subscriber.connect(to: index * 2) }
        let all = [publisher] + subscribers
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        let asked = subscribers.map { $0.subscribe(["news/+"]) }
        #expect(
            rig.settle(all) {
                zip(subscribers, asked).allSatisfy { $0.responses[$1] == [.grantedQoS2] }
            })
        for number in 0..<60 {
            let qos = QoS(rawValue: UInt8(number % 3)) ?? .atMostOnce
            publisher.publish("news/\(number % 2)", "\(number)", qos: qos)
        }
        #expect(
            rig.settle(all) {
                publisher.sending.isEmpty && subscribers.allSatisfy { $0.received.count >= 60 }
            })
        for subscriber in subscribers {
            let got = subscriber.received.compactMap { Int($0.payload) }
            for remainder in 0..<6 {
                #expect(
                    got.filter { $0 % 6 == remainder }
                        == Array(stride(from: remainder, to: 60, by: 6)))
            }
        }
        #expect(all.flatMap(\.complaints) == [])
    }

    @Test(
        """
        a message with an expiry reaches other nodes even if the publisher's node has a slow clock
        """)
    func clockBehind() {
        var options = RigOptions()
        options.nodes = 3
        options.workers = 2
        options.clocksBehind = [2: 60_000]
        let rig = Rig(seed: 7, options)
        let publisher = RigClient(rig, "publisher")
        let subscriber = RigClient(rig, "subscriber")
        let all = [publisher, subscriber]
        publisher.connect(to: 4)
        subscriber.connect(to: 0)
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        let asked = subscriber.subscribe(["a"])
        #expect(rig.settle(all) { subscriber.responses[asked] != nil })
        // After one lease period, every node has received the cluster's message time.
        let start = rig.now
        #expect(rig.settle(all, 20_000) { rig.now - start > RangeLimits.leaseTime })
        var writer = ByteWriter()
        PublishEncoding.encode(
            PublishFields(
                version: .v5, qos: .atMostOnce, dup: false, retain: false, packetID: 0,
                topicAlias: 0, messageExpiry: 30),
            topic: Array("a".utf8), forwarded: [], subscriptionIDs: [], payload: [],
            into: &writer)
        publisher.sendRaw(writer.array)
        #expect(rig.settle(all) { subscriber.received.count == 1 })
    }

    @Test("a publish read after the route lease has expired is not routed under that lease")
    func readLate() throws {
        let rig = Self.rig(3)
        let rigWorker = rig.rigWorkers[0]
        let publishers = ["early", "late"].map { RigClient(rig, $0) }
        for publisher in publishers {
            publisher.connect(to: 0)
            #expect(rig.settle([publisher]) { publisher.isConnected && rigWorker.worker.isReady })
        }
        func publish(from publisher: RigClient) throws {
            let link = try #require(publisher.link)
            let slot = try #require(rigWorker.port[link.key]).slot
            var packet = ClientPackets.publish("a")
            _ = packet.withUnsafeMutableBytes { rigWorker.worker.receive(slot, $0) }
        }
        rigWorker.worker.beginTurn(now: rig.now, wallTime: rig.wallTime)
        let stale = rigWorker.worker.metrics[.publishesStale]
        try publish(from: publishers[0])
        #expect(rigWorker.worker.metrics[.publishesStale] == stale)
        // Simulate a process stall after the turn has begun.
        rigWorker.worker.recordRead(at: rig.now + .seconds(60))
        try publish(from: publishers[1])
        #expect(rigWorker.worker.metrics[.publishesStale] == stale + 1)
        _ = rigWorker.worker.endTurn()
    }

    @Test(
        """
        a persistent session that reconnects to another node receives the messages queued while \
        offline
        """)
    func storedSession() {
        let rig = Self.rig(3)
        let publisher = RigClient(rig, "publisher")
        let subscriber = RigClient(rig, "subscriber")
        let all = [publisher, subscriber]
        publisher.connect(to: 0)
        subscriber.connect(to: 2, cleanStart: false, expirySeconds: 300)
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        let asked = subscriber.subscribe(["a/#"])
        #expect(rig.settle(all) { subscriber.responses[asked] != nil })
        subscriber.leave()
        #expect(rig.settle(all) { subscriber.link == nil })
        for number in 0..<20 { publisher.publish("a/b", "\(number)", qos: .atLeastOnce) }
        #expect(rig.settle(all) { publisher.sending.isEmpty })
        subscriber.connect(to: 5, cleanStart: false, expirySeconds: 300)
        #expect(rig.settle(all) { subscriber.received.count == 20 })
        #expect(subscriber.connack?.sessionPresent == true)
        #expect(subscriber.received.map(\.payload) == (0..<20).map { "\($0)" })
    }

    @Test("a client id has one owner in the whole cluster")
    func takeover() {
        let rig = Self.rig(3)
        let older = RigClient(rig, "same")
        let newer = RigClient(rig, "same")
        older.connect(to: 0)
        #expect(rig.settle([older]) { older.isConnected })
        newer.connect(to: 5)
        #expect(rig.settle([older, newer]) { newer.isConnected && older.disconnect != nil })
        #expect(older.disconnect?.reasonCode == .sessionTakenOver)
    }

    @Test(
        "a closed connection with unread output does not hide the current owner from a new leader")
    func unreadEnd() throws {
        let rig = Self.rig(3)
        // Choose a client ID whose range is led by a node that the client does not connect to.
        let name = try #require(
            (0..<100).map { "client-\($0)" }.first { name in
                let key = InboxKeys.routingKey(
                    SessionName(
                        tenant: TenantName.standard.bytes, clientID: Array(name.utf8)))
                let range = rig.rigWorkers[0].worker.client.map.descriptor(.inbox, at: key)
                return range?.leader?.node == NodeID(3)
            })
        let first = RigClient(rig, name)
        let second = RigClient(rig, name)
        let third = RigClient(rig, name)
        first.connect(to: 0)
        #expect(rig.settle([first]) { first.isConnected })
        second.connect(to: 2)
        #expect(rig.settle([second]) { second.isConnected })
        rig.kill(2, losesPower: false)
        third.connect(to: 1)
        #expect(rig.settle([second, third], 20_000) { third.isConnected })
        #expect(second.disconnect?.reasonCode == .sessionTakenOver)
    }

    @Test("new clients do not wait for the next lease after their range's leader has moved")
    func connectAfterTransfer() throws {
        let rig = Self.rig(3)
        let name = SessionName(tenant: TenantName.standard.bytes, clientID: Array("client".utf8))
        let key = InboxKeys.routingKey(name)
        func range() -> RangeDescriptor? {
            rig.rigWorkers[0].worker.client.map.descriptor(.inbox, at: key)
        }
        for _ in 0..<6 {
            // Each move begins just after a regular renewal.
            let start = (rig.now + .seconds(2)).nextMultiple(of: RangeLimits.leaseRenewAfter)
            #expect(rig.run(20_000) { rig.now > start })
            let old = try #require(range())
            let leader = try #require(rig.rigWorkers.firstIndex { $0.worker.address == old.leader })
            let next = rig.id(of: (leader / rig.options.workers + 1) % 3)
            _ = RigAdminClient(rig).post(.changeRange(old.id, .transfer(to: next)), to: leader)
            try #require(rig.run(20_000) { range()?.leader?.node == next })
            let client = RigClient(rig, "client")
            client.connect(to: 0)
            #expect(rig.settle([client]) { client.isConnected })
            #expect(rig.now < start + RangeLimits.leaseRenewAfter)
            client.leave()
        }
    }

    @Test("an owner resync includes an owner that was established by a response in the same mail")
    func wantedBehindResponse() throws {
        let rig = Rig(seed: 7)
        let name = SessionName(tenant: TenantName.standard.bytes, clientID: Array("client".utf8))
        let range = try #require(
            rig.rigWorkers[0].worker.client.map.descriptor(.inbox, at: InboxKeys.routingKey(name)))
        let leader = try #require(range.leader)
        let requester = try #require(
            rig.rigWorkers.indices.first { rig.rigWorkers[$0].worker.address != leader })
        let client = RigClient(rig, "client")
        client.connect(to: requester)
        rig.isolated = [requester]
        let answering = Int(leader.worker.rawValue)
        #expect(rig.settle([client]) { !rig.blocks(from: requester, to: answering).isEmpty })
        let query = rig.blocks(from: requester, to: answering).flatMap { $0 }
        var mail = rig.reply(of: answering, to: query, from: requester)
        #expect(Rig.count(.queryResponse, in: mail) == 1)
        let wanted = SendBuffer()
        let rigWorker = rig.rigWorkers[requester].worker.address
        wanted.send(.ownerResyncRequest, to: rigWorker) {
            OwnerResyncRequest(
                range: range.id, bounds: range.bounds, term: 9, leader: leader, isRelayed: true
            ).encode(into: &$0)
        }
        mail += wanted.block(to: rigWorker).bytes.array
        let told = rig.reply(of: requester, to: mail, from: answering)
        #expect(Rig.count(.ownerAnnounce, in: told) == 1)
    }

    @Test(
        """
        a session's credit goes to the leader that requested the owner resync, not the one that \
        attached it
        """)
    func creditToCaller() throws {
        let counts = try (0..<10).compactMap { try creditsToCaller(requestingAfter: $0) }
        #expect(!counts.isEmpty && counts.allSatisfy { $0 == 1 }, "\(counts)")
    }

    /// Returns nil unless the attach is in flight after this many turns.
    private func creditsToCaller(requestingAfter turns: Int) throws -> Int? {
        let rig = Rig(seed: 7)
        let name = SessionName(tenant: TenantName.standard.bytes, clientID: Array("client".utf8))
        let range = try #require(
            rig.rigWorkers[0].worker.client.map.descriptor(.inbox, at: InboxKeys.routingKey(name)))
        let others = rig.rigWorkers.indices.filter {
            rig.rigWorkers[$0].worker.address != range.leader
        }
        let (owner, caller) = (others[0], others[1])
        let wanted = SendBuffer()
        let rigWorker = rig.rigWorkers[owner].worker.address
        wanted.send(.ownerResyncRequest, to: rigWorker) {
            OwnerResyncRequest(
                range: range.id, bounds: range.bounds, term: 9,
                leader: rig.rigWorkers[caller].worker.address, isRelayed: true
            ).encode(into: &$0)
        }
        rig.isolated = [caller]
        let client = RigClient(rig, "client")
        client.connect(to: owner, cleanStart: false, expirySeconds: 60)
        _ = rig.settle([client], turns) { false }
        let reply = rig.reply(of: owner, to: wanted.block(to: rigWorker).bytes.array, from: caller)
        guard Rig.count(.ownerAnnounce, in: reply) == 1, Rig.count(.inboxCredit, in: reply) == 0
        else { return nil }
        #expect(rig.settle([client]) { client.isConnected })
        let mail = rig.blocks(from: owner, to: caller).flatMap { $0 }
        return Rig.count(.inboxCredit, in: mail)
    }

    @Test(
        """
        a new subscriber on a node with a fast clock receives a concurrently retained message once
        """)
    func retainedWithClockAhead() {
        let rig = Self.rig(3)
        rig.kill(2, losesPower: false)
        rig.setClock(of: 2, byMilliseconds: 600_000)
        // After this wait, the other nodes lead the ranges, so their clocks set the range time.
        let start = rig.now
        #expect(rig.run(20_000) { rig.now - start > .seconds(5) })
        rig.revive(2)
        #expect(rig.run(20_000) { (0..<3).allSatisfy(rig.isServing) })
        let publisher = RigClient(rig, "publisher")
        let subscriber = RigClient(rig, "subscriber")
        let all = [publisher, subscriber]
        publisher.connect(to: 0)
        subscriber.connect(to: 4)
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        // For some `distance`, the message is committed after the route is added and before the
        // replay.
        for distance in 0..<20 {
            let topic = "\(distance)"
            _ = subscriber.subscribe([topic])
            for _ in 0..<distance { rig.step() }
            publisher.publish(topic, topic, qos: .atLeastOnce, retain: true)
            _ = rig.settle(all, 200) { false }
        }
        #expect(subscriber.received.compactMap { Int($0.payload) }.sorted() == Array(0..<20))
    }

    /// Only two nodes restart, so the node with the fast clock leads some ranges before it has
    /// learned their range time.
    @Test(
        """
        after a restart of all nodes, sessions expire by the majority's clocks, not by one fast \
        clock
        """,
        arguments: 0..<2)
    func restartWithClockAhead(fast: Int) {
        let rig = Self.rig(3)
        let lasting = (0..<20).map { RigClient(rig, "lasting-\($0)") }
        let brief = (0..<20).map { RigClient(rig, "brief-\($0)") }
        let all = lasting + brief
        func connect() {
            for client in lasting { client.connect(to: 0, cleanStart: false, expirySeconds: 300) }
            for client in brief { client.connect(to: 0, cleanStart: false, expirySeconds: 30) }
            #expect(rig.settle(all, 20_000) { all.allSatisfy(\.isConnected) })
        }
        connect()
        for client in all { client.leave() }
        _ = rig.settle(all, 500) { false }
        for node in 0..<3 {
            rig.kill(node, losesPower: false)
        }
        rig.skip(.seconds(60))
        rig.setClock(of: fast, byMilliseconds: 600_000)
        for node in 0..<2 { rig.revive(node) }
        #expect(rig.run(40_000) { (0..<2).allSatisfy(rig.isServing) })
        connect()
        #expect(lasting.allSatisfy { $0.connack?.sessionPresent == true })
        #expect(brief.allSatisfy { $0.connack?.sessionPresent == false })
    }

    @Test("a subscription waits at most one lease period for a partitioned node")
    func subscribeWithoutANode() {
        let rig = Self.rig(3)
        let subscriber = RigClient(rig, "subscriber")
        subscriber.connect(to: 0)
        #expect(rig.settle([subscriber]) { subscriber.isConnected })
        rig.cutOff = [2]
        let before = rig.now
        let asked = subscriber.subscribe(["a"])
        #expect(rig.settle([subscriber], 20_000) { subscriber.responses[asked] == [.grantedQoS2] })
        #expect(rig.now - before < .seconds(6))
    }

    @Test("a partitioned node acknowledges nothing and is fenced")
    func cutOff() {
        let rig = Self.rig(3)
        let publisher = RigClient(rig, "publisher")
        let subscriber = RigClient(rig, "subscriber")
        let all = [publisher, subscriber]
        publisher.connect(to: 4)
        subscriber.connect(to: 0)
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        rig.cutOff = [2]
        // The partitioned node's route leases expire, so it can no longer determine a message's
        // receivers.
        #expect(rig.settle(all) { !rig.rigWorkers[4].worker.isReady })
        publisher.publish("a", "1", qos: .atLeastOnce)
        let asked = subscriber.subscribe(["a"])
        #expect(rig.settle(all, 20_000) { subscriber.responses[asked] != nil })
        #expect(publisher.acknowledged.isEmpty)
        #expect(
            rig.settle(all, 20_000) { rig.rigWorkers[0].worker.host.nodeRegistry.alive.count == 2 })
        rig.cutOff = []
        #expect(rig.settle(all, 20_000) { rig.rigWorkers[4].port.isNodeFenced })
    }

    @Test("a client of a dead node can connect to another node, and its will is published")
    func deadNode() {
        let rig = Self.rig(3)
        let old = RigClient(rig, "client")
        let other = RigClient(rig, "other")
        old.connect(to: 4) { packet in
            packet.will = WillMessage(
                topic: Array("wills".utf8), payload: Array("gone".utf8), qos: .atLeastOnce,
                retain: false)
        }
        other.connect(to: 0)
        #expect(rig.settle([old, other]) { old.isConnected && other.isConnected })
        let asked = other.subscribe(["wills"])
        #expect(rig.settle([other]) { other.responses[asked] != nil })
        rig.cutOff = [2]
        let new = RigClient(rig, "client")
        new.connect(to: 1)
        #expect(rig.settle([new, other], 20_000) { new.isConnected })
        #expect(rig.settle([new, other], 20_000) { other.received.map(\.payload) == ["gone"] })
    }

    /// Returns the name of a `$share` group for `jobs` whose inbox is led by `node`.
    private static func group(ledBy node: NodeID, _ rig: Rig) throws -> String {
        try #require(
            (0..<100).map { "group-\($0)" }.first { group in
                let name = InboxKeys.groupID(
                    share: "$share", group: Array(group.utf8), filter: Array("jobs".utf8))
                let key = InboxKeys.routingKey(
                    SessionName(tenant: TenantName.standard.bytes, clientID: name))
                let range = rig.rigWorkers[0].worker.client.map.descriptor(.inbox, at: key)
                return range?.leader?.node == node
            })
    }

    @Test(
        "a group's stored QoS 0 message is delivered at most once when the range's leader dies",
        arguments: [1, 4, 7] as [UInt64])
    func groupStoredQoS0(seed: UInt64) throws {
        let rig = Self.rig(3, seed: seed)
        var overrides = TenantOverrides()
        try overrides.set("QueueQoS0Offline", to: "true")
        try rig.options.tenants.update { [overrides] table throws(SettingError) in
            try table.store(overrides, for: .standard)
        }
        let group = try Self.group(ledBy: NodeID(3), rig)
        let (member, publisher) = (RigClient(rig, "member"), RigClient(rig, "publisher"))
        let all = [member, publisher]
        member.connect(to: 0, cleanStart: false, expirySeconds: 3_600)
        publisher.connect(to: 0)
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        let asked = member.subscribe(["$share/\(group)/jobs"], qos: .atMostOnce)
        #expect(rig.settle(all) { member.responses[asked] != nil })
        member.leave()
        _ = rig.settle(all, 500) { false }
        let sent = (10..<40).map { "\($0)" }
        for payload in sent { publisher.publish("jobs", payload, qos: .atMostOnce) }
        _ = rig.settle(all, 500) { false }
        member.connect(to: 0, cleanStart: false, expirySeconds: 3_600)
        #expect(rig.settle(all) { !member.received.isEmpty })
        rig.kill(2, losesPower: false)
        _ = rig.settle(all, 8_000) { member.received.count > sent.count }
        #expect(member.received.map(\.payload).sorted() == sent)
    }

    @Test("a group's QoS 2 message reaches QoS 0 members once when the range's leader dies")
    func groupWithoutAcknowledgements() throws {
        let rig = Self.rig(3)
        let group = try Self.group(ledBy: NodeID(3), rig)
        let members = (0..<2).map { RigClient(rig, "member-\($0)") }
        let publisher = RigClient(rig, "publisher")
        let all = members + [publisher]
        for (worker, member) in members.enumerated() { member.connect(to: worker) }
        // A QoS 2 message from a persistent session goes through the group's inbox.
        publisher.connect(to: 0, cleanStart: false, expirySeconds: 3_600)
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        for member in members {
            let asked = member.subscribe(["$share/\(group)/jobs"], qos: .atMostOnce)
            #expect(rig.settle(all) { member.responses[asked] != nil })
        }
        let sent = (10..<40).map { "\($0)" }
        for payload in sent { publisher.publish("jobs", payload, qos: .exactlyOnce) }
        func received() -> [String] { members.flatMap(\.received).map(\.payload).sorted() }
        #expect(rig.settle(all) { !received().isEmpty })
        rig.kill(2, losesPower: false)
        #expect(rig.settle(all, 20_000) { Set(received()).count == sent.count })
        _ = rig.settle(all, 2_000) { received().count > sent.count }
        #expect(received() == sent)
    }

    @Test("a node that restarts from its disk after a power loss has lost no acknowledged data")
    func comesBack() {
        let rig = Self.rig(3)
        let publisher = RigClient(rig, "publisher")
        let subscriber = RigClient(rig, "subscriber")
        let all = [publisher, subscriber]
        publisher.connect(to: 0)
        subscriber.connect(to: 4, cleanStart: false, expirySeconds: 300)
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        let asked = subscriber.subscribe(["a"])
        #expect(rig.settle(all) { subscriber.responses[asked] != nil })
        rig.kill(2, losesPower: true)
        for number in 0..<10 { publisher.publish("a", "\(number)", qos: .atLeastOnce) }
        #expect(rig.settle(all, 20_000) { publisher.sending.isEmpty })
        rig.revive(2)
        #expect(rig.settle(all, 20_000) { rig.isServing(2) })
        subscriber.connect(to: 5, cleanStart: false, expirySeconds: 300)
        #expect(rig.settle(all, 20_000) { subscriber.received.count == 10 })
        #expect(subscriber.connack?.sessionPresent == true)
    }

    @Test("a restarted node receives messages that were published before a link to it was open")
    func lateLink() {
        let rig = Self.rig(3)
        let publisher = RigClient(rig, "publisher")
        let subscriber = RigClient(rig, "subscriber")
        let all = [publisher, subscriber]
        publisher.connect(to: 0)
        #expect(rig.settle([publisher]) { publisher.isConnected })
        rig.lateLinks = [0]
        rig.kill(2, losesPower: false)
        rig.revive(2)
        #expect(rig.settle([publisher], 20_000) { rig.isServing(2) })
        subscriber.connect(to: 4)
        #expect(rig.settle(all, 20_000) { subscriber.isConnected })
        let asked = subscriber.subscribe(["a"])
        #expect(rig.settle(all, 20_000) { subscriber.responses[asked] != nil })
        publisher.publish("a", "1", qos: .atLeastOnce)
        #expect(rig.settle(all, 20_000) { publisher.sending.isEmpty })
        #expect(rig.settle(all) { subscriber.received.map(\.payload) == ["1"] })
    }

    @Test("a publish does not wait for a node that died before a link to it was open")
    func neverLinked() {
        let rig = Self.rig(3)
        let publisher = RigClient(rig, "publisher")
        let subscriber = RigClient(rig, "subscriber")
        let all = [publisher, subscriber]
        subscriber.connect(to: 4)
        #expect(rig.settle([subscriber]) { subscriber.isConnected })
        let asked = subscriber.subscribe(["a"])
        #expect(rig.settle([subscriber]) { subscriber.responses[asked] != nil })
        rig.lateLinks = [0]
        rig.kill(0, losesPower: false)
        rig.revive(0)
        #expect(rig.settle([subscriber], 20_000) { rig.isServing(0) })
        publisher.connect(to: 0)
        #expect(rig.settle(all, 20_000) { publisher.isConnected })
        publisher.publish("a", "1", qos: .atLeastOnce)
        #expect(rig.settle(all, 20_000) { subscriber.received.count == 1 })
        #expect(rig.settle(all) { publisher.sending.isEmpty })
        rig.kill(2, losesPower: false)
        publisher.publish("a", "2", qos: .atLeastOnce)
        #expect(rig.settle([publisher], 20_000) { publisher.sending.isEmpty })
    }

    @Test("a dead process takes no client ID, however late its announcement arrives")
    func lateAnnouncement() throws {
        let rig = Self.rig(3)
        let dead = rig.rigWorkers[4].worker
        rig.kill(2, losesPower: false)
        let survivors = rig.rigWorkers[..<4].map(\.worker)
        let isFenced = rig.run(20_000) {
            survivors.allSatisfy { $0.isReady && $0.host.nodeRegistry[NodeID(3)]?.isOver == true }
        }
        try #require(isFenced)
        _ = rig.run(500) { false }
        let name = SessionName(tenant: Array(TenantName.standard.text.utf8), clientID: [0x61])
        let key = InboxKeys.routingKey(name)
        let range = try #require(survivors[0].host.map.descriptor(.inbox, at: key))
        let leader = try #require(survivors.first { $0.address == range.leader })
        dead.sendBuffer.block(to: leader.address).empty()
        dead.sendBuffer.send(.ownerAnnounce, to: leader.address) { writer in
            MachineMessage.encodeHead(
                range: range.id, boundaryVersion: 0, key: key.span.bytes, into: &writer)
            OwnerAnnounceMessage(
                session: name, principal: [], ownerEpoch: OwnerEpoch(1), connectionToken: 1
            ).encode(into: &writer)
        }
        let mail = dead.sendBuffer.block(to: leader.address).bytes.bytes
        leader.mail(mail, from: dead.address, in: dead.host.epoch)
        let client = RigClient(rig, "a")
        client.connect(to: 0)
        #expect(rig.settle([client]) { client.isConnected })
    }

    @Test("every loop learns the address of a node whose handshake precedes the node registry")
    func earlyHandshake() {
        let rig = Rig(seed: 7)
        let worker = rig.rigWorkers[0].worker
        #expect(worker.host.nodeRegistry.nodes.isEmpty)
        let moved = MovedNode(node: NodeID(2), address: .ip(.v4Loopback, port: 7947))
        worker.nodeAddressLearned(moved.node, from: moved.address)
        var told: Set<WorkerIndex> = []
        for block in worker.sendBuffer.blocks {
            _ = SendBuffer.forEachFrame(in: block.bytes.bytes) { kind, body in
                guard kind == .nodeMoved, (try? MovedNode(body)) == moved else { return }
                told.insert(block.address.worker)
            }
        }
        #expect(told == [WorkerIndex(0), WorkerIndex(1), WorkerIndex(2), .consensus])
    }

}
