import Base
import Broker
import KV
import MQTT
import Simulation
import TestKit
import Testing

/// Tests shared subscriptions across several workers, with members that are busy, offline or have
/// left.
@Suite("Shared groups")
struct SharedGroupTests {
    private static let filter = "$share/g/jobs/#"

    private func subscribe(
        _ rig: Rig, _ client: RigClient, _ filter: String = filter, to worker: Int = 0,
        stored: Bool = false, change: (inout ConnectPacket) -> Void = { _ in }
    ) {
        client.connect(
            to: worker, cleanStart: !stored, expirySeconds: stored ? 300 : 0, change: change)
        #expect(rig.settle([client]) { client.isConnected })
        let asked = client.subscribe([filter])
        #expect(rig.settle([client]) { client.responses[asked] == [.grantedQoS2] })
    }

    private func publisher(_ rig: Rig, _ worker: Int = 0) -> RigClient {
        let client = RigClient(rig, "publisher")
        client.connect(to: worker)
        #expect(rig.settle([client]) { client.isConnected })
        return client
    }

    @Test(
        """
        a message that no member has room for waits in the group's inbox and goes to the next \
        member
        """,
        arguments: [QoS.atLeastOnce, .exactlyOnce])
    func nobodyHasRoom(qos: QoS) {
        let rig = Rig(seed: 21)
        let busy = RigClient(rig, "busy")
        busy.acknowledges = false
        subscribe(rig, busy, to: 1) { $0.properties.receiveMaximum = 2 }
        let publisher = publisher(rig)
        for number in 0..<20 { publisher.publish("jobs/a", "\(number)", qos: qos) }
        #expect(rig.settle([busy, publisher]) { publisher.sending.isEmpty })
        _ = rig.settle([busy], 20) { false }
        #expect(busy.received.count == 2)
        let free = RigClient(rig, "free")
        subscribe(rig, free, to: 2)
        // Two messages were sent to the busy member. Its maximum number of leased messages is
        // waiting for room in its window.
        busy.cut()
        #expect(
            rig.settle([busy, free]) { free.received.count >= (qos == .atLeastOnce ? 20 : 18) })
        let all = Set((0..<20).map(String.init))
        let sent = Set(busy.received.map(\.payload))
        let expected = qos == .atLeastOnce ? all : all.subtracting(sent)
        #expect(Set(free.received.map(\.payload)) == expected)
        #expect(free.received.count == expected.count)
        #expect(free.complaints + busy.complaints + publisher.complaints == [])
    }

    @Test(
        "[MQTT-4.8.2-4] QoS 1 that a member left unacknowledged reaches another",
        arguments: [0, 1])
    func unacknowledged(worker: Int) {
        let rig = Rig(seed: 22)
        let first = RigClient(rig, "first")
        first.acknowledges = false
        subscribe(rig, first, to: worker)
        let publisher = publisher(rig)
        for number in 0..<5 { publisher.publish("jobs/a", "\(number)", qos: .atLeastOnce) }
        #expect(rig.settle([first, publisher]) { first.received.count == 5 })
        let second = RigClient(rig, "second")
        subscribe(rig, second, to: 2)
        first.cut()
        #expect(rig.settle([second]) { second.received.count == 5 })
        #expect(Set(second.received.map(\.payload)) == Set(first.received.map(\.payload)))
        #expect(second.received.allSatisfy { !$0.isDuplicate })
    }

    @Test(
        """
        messages published while all persistent members are offline are delivered once on \
        reconnect
        """)
    func storedMembersAway() {
        let rig = Rig(seed: 23)
        let members = (0..<2).map { RigClient(rig, "member-\($0)") }
        for (index, member) in members.enumerated() {
            subscribe(rig, member, to: index, stored: true)
            member.leave()
            #expect(rig.settle([member]) { member.link == nil })
        }
        let publisher = publisher(rig, 2)
        for number in 0..<30 {
            publisher.publish(
                "jobs/a", "\(number)", qos: number % 2 == 0 ? .atLeastOnce : .exactlyOnce)
        }
        #expect(rig.settle([publisher]) { publisher.sending.isEmpty })
        members[1].connect(to: 2, cleanStart: false, expirySeconds: 300)
        #expect(rig.settle(members) { members[1].received.count == 30 })
        #expect(Set(members[1].received.map(\.payload)) == Set((0..<30).map(String.init)))
        #expect(members[0].received.isEmpty)
        #expect(members.flatMap(\.complaints) == [])
    }

    @Test("messages go to an online member instead of waiting for an offline persistent member")
    func onlineBeforeAway() {
        let rig = Rig(seed: 24)
        let away = RigClient(rig, "away")
        subscribe(rig, away, stored: true)
        away.leave()
        #expect(rig.settle([away]) { away.link == nil })
        let online = RigClient(rig, "online")
        subscribe(rig, online, to: 1)
        let publisher = publisher(rig, 2)
        for number in 0..<20 {
            publisher.publish(
                "jobs/a", "\(number)", qos: QoS(rawValue: UInt8(number % 3)) ?? .atMostOnce)
        }
        #expect(rig.settle([online, publisher]) { online.received.count == 20 })
    }

    @Test("the members of a group take turns")
    func turns() {
        let rig = Rig(seed: 25)
        let members = (0..<4).map { RigClient(rig, "member-\($0)") }
        for (index, member) in members.enumerated() { subscribe(rig, member, to: index % 3) }
        let publisher = publisher(rig)
        for round in 0..<10 {
            for number in 0..<4 {
                publisher.publish("jobs/a", "\(round) \(number)", qos: .atLeastOnce)
            }
            #expect(rig.settle(members + [publisher]) { publisher.sending.isEmpty })
        }
        #expect(rig.settle(members) { members.map(\.received.count).reduce(0, +) == 40 })
        #expect(members.allSatisfy { $0.received.count == 10 })
    }

    @Test("QoS 2 from a persistent session reaches a member that has a will and a clean session")
    func memberWithWill() {
        var options = RigOptions()
        options.nodes = 2
        options.workers = 2
        let rig = Rig(seed: 29, options)
        let member = RigClient(rig, "member")
        subscribe(rig, member, to: 1) {
            $0.will = WillMessage(
                topic: Array("wills".utf8), payload: [1], qos: .atMostOnce, retain: false)
        }
        let publisher = RigClient(rig, "publisher")
        publisher.connect(to: 2, cleanStart: false, expirySeconds: 300)
        let all = [member, publisher]
        #expect(rig.settle(all) { publisher.isConnected })
        for number in 0..<5 { publisher.publish("jobs/a", "\(number)", qos: .exactlyOnce) }
        #expect(rig.settle(all) { publisher.sending.isEmpty && member.received.count == 5 })
        #expect(Set(member.received.map(\.payload)) == Set((0..<5).map(String.init)))
        #expect(all.flatMap(\.complaints) == [])
    }

    @Test(
        "QoS 2 that may be fanned out again goes through the group's inbox, also on a single node")
    func storedPublisher() {
        let rig = Rig(seed: 34)
        let member = RigClient(rig, "member")
        subscribe(rig, member)
        let publisher = RigClient(rig, "publisher")
        publisher.connect(to: 1, cleanStart: false, expirySeconds: 300)
        let all = [member, publisher]
        #expect(rig.settle(all) { publisher.isConnected })
        publisher.publish("jobs/a", "once", qos: .exactlyOnce)
        #expect(rig.settle(all) { publisher.sending.isEmpty && member.received.count == 1 })
        #expect(rig.rigWorkers.contains { $0.worker.metrics[.groupPushes] > 0 })
    }

    /// Encodes the PUBLISH packets of one read, with packet IDs starting at 1.
    private func read(_ numbers: Range<Int>) -> [UInt8] {
        var writer = ByteWriter()
        for number in numbers {
            PublishEncoding.encode(
                PublishFields(
                    version: .v5, qos: .atLeastOnce, dup: false, retain: false,
                    packetID: UInt16(number + 1), topicAlias: 0, messageExpiry: nil),
                topic: Array("jobs/a".utf8), forwarded: [], subscriptionIDs: [],
                payload: Array("\(number)".utf8), into: &writer)
        }
        return writer.array
    }

    @Test(
        """
        members on one worker share one read, and a lost member's unacknowledged messages go to \
        the others
        """)
    func oneRead() {
        let rig = Rig(seed: 28)
        let members = (0..<4).map { RigClient(rig, "member-\($0)") }
        for member in members { subscribe(rig, member, to: 1) }
        let publisher = RigClient(rig, "publisher")
        publisher.connect(to: 1)
        let all = members + [publisher]
        #expect(rig.settle(all) { publisher.isConnected })
        publisher.sendRaw(read(0..<4))
        #expect(rig.settle(all) { publisher.codes.count == 4 })
        members[2].acknowledges = false
        publisher.sendRaw(read(4..<204))
        #expect(rig.settle(all) { publisher.codes.count == 204 })
        #expect(rig.settle(all) { members.map(\.received.count).reduce(0, +) == 204 })
        // A read may arrive in pieces, and each piece is distributed separately.
        #expect(members.allSatisfy { (30...75).contains($0.received.count) })
        let held = members[2].received.map(\.payload).filter { Int($0).map { $0 >= 4 } == true }
        // The member acknowledges some of its messages and then loses its connection.
        var writer = ByteWriter()
        for packetID in [2, 3, 5] as [UInt16] {
            AckEncoding.write(
                .puback, .v5, packetID: packetID, reasonCode: .success, into: &writer)
        }
        let answered = Set([2, 3, 5].map { members[2].received[$0 - 1].payload })
        members[2].sendRaw(writer.array)
        _ = rig.settle(all, 20) { false }
        members[2].cut()
        let others = [members[0], members[1], members[3]]
        #expect(
            rig.settle(all) {
                others.map(\.received.count).reduce(0, +) == 204 - answered.count - 1
            })
        let left = Set(held).subtracting(answered)
        #expect(left.isSubset(of: others.flatMap(\.received).map(\.payload)))
        #expect(all.flatMap { $0 === publisher ? [] : $0.complaints } == [])
    }

    @Test("members on one worker share each of the topics that alternate in one read")
    func alternatingTopics() {
        let rig = Rig(seed: 31)
        let members = (0..<2).map { RigClient(rig, "member-\($0)") }
        for member in members { subscribe(rig, member, to: 1) }
        let publisher = publisher(rig, 1)
        let all = members + [publisher]
        func packets(_ numbers: Range<Int>) -> [UInt8] {
            numbers.flatMap {
                PublishBatchTests.publishes(.v5, "jobs/\($0 % 2)", .atLeastOnce, $0..<$0 + 1)
            }
        }
        // The first publishes cache the topics' receivers.
        publisher.sendRaw(packets(0..<2))
        #expect(rig.settle(all) { publisher.codes.count == 2 })
        publisher.sendRaw(packets(2..<20))
        #expect(rig.settle(all) { members.map(\.received.count).reduce(0, +) == 20 })
        for member in members {
            for topic in ["jobs/0", "jobs/1"] {
                #expect((4...6).contains(member.received.count { $0.topic == topic }))
            }
        }
    }

    @Test("a worker keeps one group timer, however often its only member reconnects")
    func oneTimer() {
        let rig = Rig(seed: 32)
        let member = RigClient(rig, "member")
        subscribe(rig, member)
        let worker = rig.rigWorkers[0].worker
        _ = rig.settle([member], 20) { false }
        let before = worker.timerCount
        for _ in 0..<3 {
            member.cut()
            _ = rig.settle([member], 5) { false }
            subscribe(rig, member)
        }
        #expect(rig.settle([member]) { worker.timerCount <= before })
    }

    @Test("a persistent session gets one copy for its own subscription and one per ordered group")
    func orderedCopies() {
        var options = RigOptions()
        options.nodes = 2
        options.workers = 2
        let rig = Rig(seed: 33, options)
        let member = RigClient(rig, "member")
        let publisher = RigClient(rig, "publisher")
        member.connect(to: 1, cleanStart: false, expirySeconds: 300)
        publisher.connect(to: 2, cleanStart: false, expirySeconds: 300)
        let all = [member, publisher]
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        let asked = member.subscribe(["jobs/#", "$oshare/g/jobs/#", "$oshare/h/jobs/#"])
        #expect(rig.settle(all) { member.responses[asked]?.count == 3 })
        for number in 0..<5 { publisher.publish("jobs/a", "\(number)", qos: .exactlyOnce) }
        #expect(rig.settle(all) { publisher.sending.isEmpty && member.received.count == 15 })
        let copies = Dictionary(grouping: member.received) { $0.payload }
        #expect(copies.count == 5 && copies.values.allSatisfy { $0.count == 3 })
        #expect(all.flatMap(\.complaints) == [])
    }

    @Test(
        """
        a persistent member of many groups gets all queued messages, even more than there are \
        packet IDs
        """)
    func manyGroups() {
        let rig = Rig(seed: 30)
        let member = RigClient(rig, "member")
        member.connect(to: 0, cleanStart: false, expirySeconds: 300)
        #expect(rig.settle([member]) { member.isConnected })
        let asked = member.subscribe((0..<20).map { "$share/g\($0)/jobs/#" })
        let granted = [ReasonCode](repeating: .grantedQoS2, count: 20)
        #expect(rig.settle([member]) { member.responses[asked] == granted })
        member.leave()
        #expect(rig.settle([member]) { member.link == nil })
        let publisher = publisher(rig, 1)
        for number in 0..<64 { publisher.publish("jobs/a", "\(number)", qos: .atLeastOnce) }
        #expect(rig.settle([publisher]) { publisher.sending.isEmpty })
        member.acknowledges = false
        member.connect(to: 0, cleanStart: false, expirySeconds: 300)
        #expect(rig.settle([member]) { member.received.count == 1_024 })
        _ = rig.settle([member], 50) { false }
        #expect(member.received.count == 1_024)
        member.acknowledges = true
        var writer = ByteWriter()
        for packetID in UInt16(64_512)...65_535 {
            AckEncoding.write(
                .puback, .v5, packetID: packetID, reasonCode: .success, into: &writer)
        }
        member.sendRaw(writer.array)
        #expect(rig.settle([member]) { member.received.count == 20 * 64 })
        let copies = Dictionary(grouping: member.received) { $0.payload }
        #expect(copies.count == 64 && copies.values.allSatisfy { $0.count == 20 })
        #expect(member.complaints + publisher.complaints == [])
    }

    @Test(
        """
        an ordered group sends a publisher's messages to one member in order, even if that member \
        is busy
        """)
    func ordered() {
        let rig = Rig(seed: 26)
        let members = (0..<3).map { RigClient(rig, "member-\($0)") }
        for (index, member) in members.enumerated() {
            subscribe(rig, member, "$oshare/g/jobs/#", to: index) {
                $0.properties.receiveMaximum = 1
            }
        }
        let publisher = publisher(rig)
        for number in 0..<30 { publisher.publish("jobs/a", "\(number)", qos: .atLeastOnce) }
        #expect(
            rig.settle(members + [publisher]) {
                members.map(\.received.count).reduce(0, +) == 30
            })
        let chosen = members.filter { !$0.received.isEmpty }
        #expect(chosen.count == 1)
        #expect(chosen.first?.received.map(\.payload) == (0..<30).map(String.init))
    }

    @Test(
        "an ordered group's message for a member whose session has just ended goes to another",
        arguments: 40..<46 as Range<UInt64>)
    func endedSession(seed: UInt64) throws {
        let rig = Rig(seed: seed)
        let members = (0..<2).map { RigClient(rig, "member-\($0)") }
        for (index, member) in members.enumerated() {
            subscribe(rig, member, "$oshare/g/jobs/#", to: index, stored: true)
        }
        let publisher = publisher(rig, 2)
        let all = members + [publisher]
        publisher.publish("jobs/a", "first", qos: .atLeastOnce)
        #expect(rig.settle(all) { members.contains { !$0.received.isEmpty } })
        let chosen = try #require(members.first { !$0.received.isEmpty })
        let other = try #require(members.first { $0 !== chosen })
        chosen.cut()
        chosen.connect(to: 0, cleanStart: true)
        #expect(rig.settle(all) { chosen.isConnected })
        // The ended session's routes are removed during these turns.
        for number in 0..<20 {
            publisher.publish("jobs/a", "\(number)", qos: .atLeastOnce)
            rig.step()
        }
        let wanted = Set((0..<20).map(String.init))
        #expect(
            rig.settle(all) {
                publisher.sending.isEmpty && wanted.isSubset(of: other.received.map(\.payload))
            })
    }

    @Test(
        """
        a group's QoS 2 message waits for a member with a full queue and displaces no queued \
        message
        """)
    func fullMember() throws {
        let stage = try RigStage(
            settings: ["SessionInboxSize": "4", "SlowConsumerPolicy": "dropOldest"])
        let member = stage.client("member", expiry: 300) { $0.properties.receiveMaximum = 1 }
        #expect(stage.subscribe(member, "own", Self.filter) == [.grantedQoS2, .grantedQoS2])
        member.acknowledges = false
        let publisher = stage.client("publisher", to: 1)
        let all = [member, publisher]
        for (topic, qos) in [("own", QoS.atLeastOnce), ("jobs/a", .exactlyOnce)] {
            for number in 0..<4 { publisher.publish(topic, "\(topic) \(number)", qos: qos) }
            stage.settle(all) { publisher.sending.isEmpty }
            stage.pass(all, turns: 50)
        }
        #expect(member.received.map(\.payload) == ["own 0"])
        member.acknowledges = true
        var writer = ByteWriter()
        AckEncoding.write(.puback, .v5, packetID: 1, reasonCode: .success, into: &writer)
        member.sendRaw(writer.array)
        stage.settle(all) { member.received.count == 8 }
        #expect(Set(member.received.map(\.payload)).count == 8)
        #expect(stage.drops(.overflow) == 0)
    }

    @Test("messages queued for a member that unsubscribes are not delivered to another member")
    func leavesWithQueue() {
        let rig = Rig(seed: 35)
        let busy = RigClient(rig, "busy")
        busy.acknowledges = false
        subscribe(rig, busy, to: 1) { $0.properties.receiveMaximum = 2 }
        // Publish on the member's worker, so that the first two messages reach the member directly.
        let publisher = publisher(rig, 1)
        for number in 0..<20 { publisher.publish("jobs/a", "\(number)", qos: .atLeastOnce) }
        #expect(rig.settle([busy, publisher]) { publisher.sending.isEmpty })
        let free = RigClient(rig, "free")
        subscribe(rig, free, to: 2)
        let all = [busy, free, publisher]
        // Two messages were sent to the busy member, and two leased messages wait for room in its
        // window.
        #expect(rig.settle(all) { free.received.count == 16 })
        let asked = busy.unsubscribe([Self.filter])
        #expect(rig.settle(all) { busy.responses[asked] != nil })
        _ = rig.settle(all, 50) { false }
        busy.acknowledges = true
        var writer = ByteWriter()
        for packetID in [1, 2] as [UInt16] {
            AckEncoding.write(
                .puback, .v5, packetID: packetID, reasonCode: .success, into: &writer)
        }
        busy.sendRaw(writer.array)
        #expect(rig.settle(all) { busy.received.count == 4 })
        #expect(free.received.count == 16)
        #expect(Set(all.flatMap(\.received).map(\.payload)).count == 20)
    }

    @Test("a persistent member's credit follows the number of messages it has recently finished")
    func pace() {
        let rig = Rig(seed: 36)
        let member = RigClient(rig, "member")
        subscribe(rig, member, stored: true)
        let publisher = publisher(rig, 1)
        let all = [member, publisher]
        func publish(_ count: Int) {
            for number in 0..<count { publisher.publish("jobs/a", "\(number)", qos: .atLeastOnce) }
            #expect(rig.settle(all) { publisher.sending.isEmpty })
        }
        for round in 1...4 {
            publish(50)
            #expect(rig.settle(all) { member.received.count == round * 50 })
        }
        _ = rig.settle(all, 5) { false }
        member.acknowledges = false
        rig.skip(WorkerLimits.groupCreditInterval)
        _ = rig.settle(all, 5) { false }
        for _ in 0..<6 { publish(50) }
        #expect(rig.settle(all) { member.received.count > 200 + WorkerLimits.groupCreditMessages })
        _ = rig.settle(all, 100) { false }
        #expect(member.received.count <= 400)
    }

    @Test("a group's messages are deleted with its last member, and a new group starts empty")
    func lastMember() {
        let rig = Rig(seed: 27)
        let member = RigClient(rig, "member")
        subscribe(rig, member, stored: true)
        member.leave()
        let publisher = publisher(rig, 1)
        publisher.publish("jobs/a", "old", qos: .atLeastOnce)
        #expect(rig.settle([publisher, member]) { publisher.sending.isEmpty })
        member.connect(to: 0, cleanStart: true)
        #expect(rig.settle([member]) { member.isConnected })
        let next = RigClient(rig, "next")
        subscribe(rig, next, to: 2)
        publisher.publish("jobs/a", "new", qos: .atLeastOnce)
        #expect(rig.settle([publisher, next, member]) { !next.received.isEmpty })
        #expect(next.received.map(\.payload) == ["new"] && member.received.isEmpty)
    }

    @Test(
        """
        a client that leaves a group and rejoins at once is a member, even while taking a leased \
        message
        """,
        arguments: 0..<12)
    func comesBack(turns: Int) {
        let rig = Rig(seed: 30)
        let away = RigClient(rig, "away")
        subscribe(rig, away, stored: true)
        away.leave()
        #expect(rig.settle([away]) { away.link == nil })
        let publisher = publisher(rig, 2)
        publisher.publish("jobs/a", "taken", qos: .exactlyOnce)
        #expect(rig.settle([publisher]) { publisher.sending.isEmpty })
        let member = RigClient(rig, "member")
        subscribe(rig, member, to: 1) { $0.properties.receiveMaximum = 1 }
        // During these turns the group leases the message to the member, and the member takes it.
        for _ in 0..<turns { rig.step() }
        _ = member.unsubscribe([Self.filter])
        let returned = member.subscribe([Self.filter])
        #expect(rig.settle([member]) { member.responses[returned] == [.grantedQoS2] })
        for number in 0..<5 { publisher.publish("jobs/a", "\(number)", qos: .exactlyOnce) }
        let wanted = Set((0..<5).map(String.init))
        #expect(
            rig.settle([publisher, member]) {
                wanted.isSubset(of: member.received.map(\.payload))
            })
        #expect(member.complaints == [])
    }

    @Test(
        "members that disconnect during a long outage of their range still free their group slots")
    func endDuringOutage() throws {
        let stage = try RigStage(
            settings: ["MaxSharedGroupMembers": "2"], change: { $0.rangesPerStore = 1 })
        func wait(_ span: Duration) {
            let end = stage.rig.now + span
            while stage.rig.now < end { stage.pass([], turns: 1) }
        }
        let members = (0..<2).map { stage.client("member-\($0)") }
        for member in members {
            #expect(stage.subscribe(member, Self.filter) == [.grantedQoS2])
        }
        stage.rig.setHostFaults(percent: 100)
        // The proposal that was already sent to the range eventually arrives. Commands queued
        // behind it time out.
        members[0].cut()
        wait(.seconds(5))
        members[1].cut()
        wait(RangeLimits.unproposedTimeMax + .seconds(2))
        stage.rig.setHostFaults(percent: 0)
        wait(.seconds(20))
        for number in 2..<4 {
            let member = stage.client("member-\(number)")
            #expect(stage.subscribe(member, Self.filter) == [.grantedQoS2])
        }
    }

    /// Members join and leave while messages flow. The range hosts lose and delay messages and
    /// split ranges.
    @Test(
        "no acknowledged message is lost while one member stays, and QoS 2 is delivered once",
        arguments: Seed.series(6))
    func churn(seed: Seed) {
        var options = RigOptions()
        options.hostFaultPercent = 10
        options.splitsMax = 2
        options.lateMailPercent = 10
        options.lateResponsePercent = 10
        let rig = Rig(seed: seed.value, options)
        var random = SeededRandom(seed: seed.value)
        let constant = RigClient(rig, "constant")
        subscribe(rig, constant, to: 1, stored: true)
        let publisher = publisher(rig)
        var members: [RigClient] = []
        var all = [constant, publisher]
        var number = 0
        for _ in 0..<120 {
            switch random.next(upperBound: UInt64(10)) {
            case 0 where members.count < 4:
                let member = RigClient(rig, "member-\(all.count)")
                member.acknowledges = random.next(upperBound: UInt64(3)) > 0
                all.append(member)
                members.append(member)
                subscribe(
                    rig, member, to: Int(random.next(upperBound: UInt64(3))),
                    stored: random.next(upperBound: UInt64(2)) == 0)
            case 1 where !members.isEmpty:
                let member = members.remove(at: Int(random.next(upperBound: UInt64(members.count))))
                // A persistent member that stays offline might keep the messages it was sent, so it
                // ends its session.
                if random.next(upperBound: UInt64(2)) == 0 { member.cut() } else { member.leave() }
                #expect(rig.settle(all) { member.link == nil })
                member.acknowledges = true
                member.connect(to: 0)
                #expect(rig.settle(all) { member.isConnected })
            default:
                for _ in 0..<5 where publisher.sending.count < 100 {
                    let qos: QoS = number % 4 == 3 ? .exactlyOnce : .atLeastOnce
                    publisher.publish("jobs/\(number % 3)", "\(number)", qos: qos)
                    number += 1
                }
                _ = rig.run(3) {
                    for client in all { client.receive() }
                    return false
                }
            }
        }
        for member in members { member.cut() }
        // A QoS 2 message that was in flight to a member that disconnected goes to no other member.
        let wanted = Set((0..<number).filter { $0 % 4 != 3 }.map(String.init))
        let isComplete = rig.settle(all, 40_000) {
            publisher.sending.isEmpty
                && wanted.isSubset(of: all.flatMap(\.received).map(\.payload))
        }
        // A QoS 2 message is acknowledged when it is in its publisher's outbox, before its fan-out.
        _ = rig.settle(all, 3_000) { false }
        let got = all.flatMap(\.received).map(\.payload)
        let exactlyOnce = all.flatMap(\.received).filter { $0.qos == .exactlyOnce }.map(\.payload)
        let twice = Dictionary(grouping: exactlyOnce) { $0 }.filter { $0.value.count > 1 }.keys
        let whose = all.flatMap { client in
            client.received.filter { twice.contains($0.payload) }.map {
                "\(client.clientID)#\($0.connection) \($0.payload)\($0.isDuplicate ? " DUP" : "")"
            }
        }
        #expect(whose == [], "\(seed)")
        #expect(exactlyOnce.count > number / 8, "\(seed)")
        #expect(isComplete, "\(seed): missing \(wanted.subtracting(got).sorted())")
        #expect(all.flatMap(\.complaints) == [], "\(seed)")
    }
}
