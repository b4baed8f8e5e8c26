import Base
import Broker
import MQTT
import Policy
import Simulation
import Testing

/// Tests queue limits and policies that change while clients that do not read are connected.
@Suite("Queue and window settings")
struct QueueSettingTests {
    /// A client that takes one message at a time and acknowledges none.
    private func slowReader(_ rig: SettingRig, expiry: UInt32 = 0) -> RigClient {
        let reader = rig.connect("slow", to: 1, expiry: expiry) {
            $0.properties.receiveMaximum = 1
        }
        reader.acknowledges = false
        #expect(rig.subscribe(reader, "q") == "0x2")
        return reader
    }

    private func publish(_ rig: SettingRig, _ payloads: ClosedRange<Int>, _ client: RigClient) {
        for payload in payloads { _ = rig.publish(client, "q", "\(payload)") }
        rig.pass()
    }

    /// Acknowledges the received messages and reads the rest. A persistent session reconnects
    /// first.
    private func drain(_ rig: SettingRig, _ reader: RigClient, expiry: UInt32) -> [String] {
        reader.acknowledges = true
        if expiry > 0 {
            rig.end(reader)
            rig.connect(reader, to: 2, expiry: expiry)
        } else {
            let last = UInt16(reader.received.count)
            reader.sendRaw([0x40, 2, UInt8(last >> 8), UInt8(last & 255)])
        }
        rig.pass(60)
        var seen: Set<String> = []
        return reader.payloads.filter { seen.insert($0).inserted }
    }

    @Test(
        """
        [setting SessionInboxSize] [refusal Q01] a queue holds as many messages as the tenant \
        allows
        """,
        arguments: [0, 100] as [UInt32])
    func inboxSize(expiry: UInt32) throws {
        let rig = try SettingRig(["SlowConsumerPolicy": "dropNewest"])
        let reader = slowReader(rig, expiry: expiry)
        let publisher = rig.connect("publisher")
        publish(rig, 1...3, publisher)
        #expect(rig.drops(.overflow) == 0)
        // The message in flight counts towards a persistent session's queue.
        try rig.set(["SessionInboxSize": expiry > 0 ? "4" : "3"])
        rig.pass(20)
        publish(rig, 4...6, publisher)
        #expect(rig.drops(.overflow) == 2)
        #expect(drain(rig, reader, expiry: expiry) == ["1", "2", "3", "4"])
    }

    @Test(
        "[refusal Q10] a group whose members are offline queues as many messages as a session may")
    func groupInbox() throws {
        let rig = try SettingRig(["SessionInboxSize": "3", "SlowConsumerPolicy": "dropNewest"])
        let member = rig.connect("member", to: 1, expiry: 100)
        #expect(rig.subscribe(member, "$share/g/q") == "0x2")
        rig.end(member)
        let publisher = rig.connect("publisher")
        publish(rig, 1...5, publisher)
        #expect(rig.drops(.groupUnavailable) == 2)
        #expect(rig.drops(.overflow) == 0)
        rig.connect(member, to: 2, expiry: 100)
        rig.pass(60)
        #expect(member.payloads == ["1", "2", "3"])
    }

    @Test(
        "a lost member's unacknowledged messages wait for room in the group's inbox",
        arguments: ["dropNewest", "dropOldest"])
    func returnedToFullGroup(policy: String) throws {
        let rig = try SettingRig(["SessionInboxSize": "4", "SlowConsumerPolicy": policy])
        let members = (0..<2).map { rig.connect("member-\($0)") }
        for member in members { #expect(rig.subscribe(member, "$share/g/q") == "0x2") }
        members[0].acknowledges = false
        let publisher = rig.connect("publisher")
        publish(rig, 1...40, publisher)
        #expect(members[0].received.count >= 10)
        members[0].cut()
        let all = Set((1...40).map(String.init))
        #expect(rig.settle(8_000) { Set(members[1].payloads) == all })
        #expect(rig.drops(.groupUnavailable) == 0)
    }

    /// Sets up a group whose inbox is full while its persistent member is offline. Another member
    /// has more unacknowledged messages than the inbox has room for.
    private func fullGroup(
        _ rig: SettingRig, payloadSize: Int = 1
    ) -> (away: RigClient, busy: RigClient) {
        let away = rig.connect("away", to: 1, expiry: 600)
        #expect(rig.subscribe(away, "$share/g/q") == "0x2")
        rig.end(away)
        let busy = rig.connect("busy")
        #expect(rig.subscribe(busy, "$share/g/q") == "0x2")
        busy.acknowledges = false
        let padding = String(repeating: "x", count: payloadSize)
        // A publisher with a message in the group's inbox would send its later ones there too.
        for number in 1...20 {
            _ = rig.publish(rig.connect("publisher-\(number)"), "q", "\(number) \(padding)")
        }
        rig.pass()
        #expect(busy.received.count > 6)
        return (away, busy)
    }

    @Test(
        """
        a draining node waits until a full group has taken back its members' unacknowledged \
        messages
        """)
    func drainWithFullGroup() throws {
        let rig = try SettingRig(["SessionInboxSize": "2", "SlowConsumerPolicy": "dropNewest"])
        let (away, busy) = fullGroup(rig)
        let worker = rig.rig.rigWorkers[0].worker
        worker.drain()
        #expect(!rig.settle(400) { worker.isDrained })
        #expect(busy.link == nil)
        rig.connect(away, to: 1, expiry: 600)
        #expect(rig.settle(8_000) { worker.isDrained })
        #expect(rig.settle { Set(busy.payloads).isSubset(of: away.payloads) })
    }

    @Test("[refusal Q10] the bytes that wait for room in group inboxes are limited")
    func returnedBytes() throws {
        let rig = try SettingRig(["SessionInboxSize": "2", "SlowConsumerPolicy": "dropNewest"])
        let (away, busy) = fullGroup(rig, payloadSize: 1_000)
        rig.rig.rigWorkers[0].worker.returnBytesMax = 3_500
        let before = rig.drops(.groupUnavailable)
        busy.cut()
        #expect(rig.settle { rig.drops(.groupUnavailable) > before })
        rig.pass(60)
        let dropped = rig.drops(.groupUnavailable) - before
        // Besides the messages in the inbox, some are waiting for room and are not dropped.
        #expect(dropped < busy.received.count - 2)
        rig.connect(away, to: 1, expiry: 600)
        #expect(rig.settle(8_000) { away.received.count == busy.received.count - dropped })
    }

    @Test("a returned message that can never fit in the group's inbox does not block later ones")
    func returnedBehindLarge() throws {
        let rig = try SettingRig(["SessionQueueBytes": "4096"])
        let members = (0..<3).map { rig.connect("member-\($0)") }
        for member in members { #expect(rig.subscribe(member, "$share/g/q") == "0x2") }
        members[0].acknowledges = false
        members[1].acknowledges = false
        // The group's inbox keeps the limit that applied when the members joined.
        try rig.set(["SessionQueueBytes": "1048576"])
        let publisher = rig.connect("publisher")
        let large = String(repeating: "x", count: 5_000)
        for number in 0..<3 { _ = rig.publish(publisher, "q", "\(large) \(number)") }
        publish(rig, 1...30, publisher)
        for member in members[..<2] {
            #expect(member.payloads.contains { $0.hasPrefix(large) })
            #expect(member.payloads.contains { Int($0) != nil })
        }
        members[0].cut()
        rig.pass(300)
        members[1].cut()
        let all = Set((1...30).map(String.init))
        #expect(rig.settle(8_000) { all.isSubset(of: members[2].payloads) })
    }

    @Test(
        """
        QoS 2 for a member with a full queue waits for that member, and later messages go to \
        others
        """,
        arguments: [false, true])
    func fullMember(comesBack: Bool) throws {
        let rig = try SettingRig(["SessionInboxSize": "4"])
        let full = rig.connect("full", to: 1, expiry: 600)
        #expect(rig.subscribe(full, "$share/g/q") == "0x2")
        full.acknowledges = false
        let publisher = rig.connect("publisher")
        func publish(_ numbers: ClosedRange<Int>) {
            for number in numbers {
                #expect(rig.publish(publisher, "q", "\(number)", qos: .exactlyOnce) == "0x0")
                rig.pass(10)
            }
        }
        publish(1...12)
        #expect(full.received.count == 4)
        let free = rig.connect("free", to: 2)
        #expect(rig.subscribe(free, "$share/g/q") == "0x2")
        publish(13...24)
        #expect(rig.settle { Set(free.payloads) == Set((13...24).map(String.init)) })
        if comesBack {
            full.acknowledges = true
            rig.end(full)
            rig.connect(full, to: 1, expiry: 600)
        } else {
            try rig.set(["SessionInboxSize": "100"])
        }
        #expect(rig.settle(8_000) { Set(full.payloads) == Set((1...12).map(String.init)) })
        #expect(free.received.count == 12 && rig.drops(.overflow) == 0)
    }

    @Test("[refusal Q01] a group message that can never fit in its member's queue is dropped")
    func neverFitsMember() throws {
        let rig = try SettingRig()
        let member = rig.connect("member", to: 1, expiry: 600)
        #expect(rig.subscribe(member, "$share/g/q") == "0x2")
        // The group's inbox keeps the limit that applied when the member joined.
        try rig.set(["SessionQueueBytes": "4096"])
        rig.pass(20)
        let publisher = rig.connect("publisher")
        let large = String(repeating: "x", count: 5_000)
        #expect(rig.publish(publisher, "q", large, qos: .exactlyOnce) == "0x0")
        #expect(rig.publish(publisher, "q", "small", qos: .exactlyOnce) == "0x0")
        #expect(rig.settle { member.payloads == ["small"] && rig.drops(.overflow) == 1 })
    }

    @Test("a group member with one unacknowledged message keeps receiving messages")
    func oneUnacknowledged() throws {
        let rig = try SettingRig(["SessionQueueBytes": "4096"])
        let member = rig.connect("member")
        #expect(rig.subscribe(member, "$share/g/q") == "0x2")
        let publisher = rig.connect("publisher")
        member.acknowledges = false
        publish(rig, 0...0, publisher)
        member.acknowledges = true
        let padding = String(repeating: "x", count: 512)
        for number in 1...40 {
            #expect(rig.publish(publisher, "q", "\(number) \(padding)") == "0x0")
        }
        #expect(rig.settle { member.received.count == 41 })
    }

    @Test("a group member that acknowledges nothing holds at most one queue's worth of bytes")
    func unacknowledgedBytes() throws {
        let rig = try SettingRig(["SessionQueueBytes": "4096"])
        let members = (0..<2).map { rig.connect("member-\($0)") }
        for member in members { #expect(rig.subscribe(member, "$share/g/q") == "0x2") }
        members[0].acknowledges = false
        let publisher = rig.connect("publisher")
        func publish(_ numbers: Range<Int>) {
            for number in numbers {
                let payload = "\(number) " + String(repeating: "x", count: 512)
                #expect(rig.publish(publisher, "q", payload) == "0x0")
            }
        }
        publish(0..<40)
        let held = members[0].received.count
        #expect((2...8).contains(held))
        #expect(members[1].received.count == 40 - held)
        members[0].acknowledges = true
        members[0].sendRaw((1...held).flatMap { [0x40, 2, 0, UInt8($0)] as [UInt8] })
        rig.pass()
        publish(40..<60)
        #expect(members[0].received.count > held + 5)
    }

    @Test("a replay page omits messages that were delivered live since the first page")
    func pagedReplay() throws {
        let rig = try SettingRig(["SessionInboxSize": "20"])
        let publisher = rig.connect("publisher")
        for topic in 0..<30 {
            _ = publisher.publish("r/\(topic)", "old \(topic)", qos: .atLeastOnce, retain: true)
        }
        rig.pass(60)
        let reader = rig.connect("reader", to: 1, expiry: 100)
        reader.acknowledges = false
        _ = reader.subscribe(["r/+"], qos: .atLeastOnce)
        rig.pass(60)
        let first = Set(reader.payloads)
        #expect(!first.isEmpty && first.count < 30)
        for topic in 0..<30 {
            _ = publisher.publish("r/\(topic)", "new \(topic)", qos: .atMostOnce, retain: true)
        }
        rig.pass(60)
        reader.acknowledges = true
        for id in 1...UInt8(first.count) { reader.sendRaw([0x40, 2, 0, id]) }
        rig.pass(200)
        let new = reader.received.filter { $0.payload.hasPrefix("new") }
        #expect(new.count == 30 && new.allSatisfy { !$0.isRetained })
    }

    /// Retains `count` messages on the topics `r0/0`, `r1/1` and so on. Each payload contains the
    /// topic's number.
    private func retain(_ rig: SettingRig, _ count: Int, parents: Int = 1) {
        let publisher = rig.connect()
        for topic in 0..<count {
            let name = "r\(topic % parents)/\(topic)"
            publisher.publish(name, "retained \(topic)", qos: .atLeastOnce, retain: true)
            if topic % 20 == 19 { #expect(rig.settle { publisher.sending.isEmpty }) }
        }
        #expect(rig.settle { publisher.sending.isEmpty })
    }

    @Test(
        "the retained messages of several filters share the room in the client's queue",
        arguments: [0, 100] as [UInt32])
    func replaysTogether(expiry: UInt32) throws {
        let rig = try SettingRig(["SessionInboxSize": "20"])
        retain(rig, 240, parents: 4)
        let reader = rig.connect("reader", to: 1, expiry: expiry)
        _ = reader.subscribe(["r0/+", "r1/+", "r2/+", "r3/+"], qos: .atLeastOnce)
        #expect(rig.settle(8_000) { Set(reader.payloads).count == 240 })
        #expect(rig.drops(.overflow) == 0)
    }

    @Test(
        "retained messages wait until a reconnected client has made room in its full queue",
        arguments: ["dropNewest", "dropOldest"])
    func replayBehindFullQueue(policy: String) throws {
        let rig = try SettingRig(["SessionInboxSize": "20", "SlowConsumerPolicy": policy])
        retain(rig, 30)
        let reader = rig.connect("reader", to: 1, expiry: 100)
        #expect(rig.subscribe(reader, "q") == "0x2")
        rig.end(reader)
        publish(rig, 1...20, rig.connect("publisher"))
        rig.connect(reader, to: 2, expiry: 100)
        _ = reader.subscribe(["r0/+"], qos: .atLeastOnce)
        #expect(rig.settle(8_000) { Set(reader.payloads).count == 50 })
        #expect(rig.drops(.overflow) == 0)
    }

    @Test("a subscription that is replaced loses none of its retained messages")
    func replacedDuringReplay() throws {
        let rig = try SettingRig(["SessionInboxSize": "20"])
        retain(rig, 30)
        let reader = rig.connect("reader", to: 1, expiry: 100)
        reader.acknowledges = false
        #expect(rig.subscribe(reader, "r0/+", qos: .atLeastOnce) == "0x1")
        rig.pass(60)
        let first = reader.received.count
        #expect(first > 0 && first < 30)
        #expect(
            rig.subscribe(reader, "r0/+", qos: .atLeastOnce, retainHandling: .doNotSend) == "0x1")
        reader.acknowledges = true
        for id in 1...UInt8(first) { reader.sendRaw([0x40, 2, 0, id]) }
        #expect(rig.settle { Set(reader.payloads).count == 30 })
    }

    @Test("no retained messages are sent with a match limit of 0, whichever worker holds them")
    func noMatches() throws {
        let rig = try SettingRig(["RetainMessageMatchLimit": "0"])
        retain(rig, 12)
        let readers = (0..<3).map { rig.connect(to: $0) }
        for reader in readers {
            #expect(rig.subscribe(reader, "r0/+") == "0x2")
            #expect(rig.subscribe(reader, "r0/1") == "0x2")
        }
        rig.pass(60)
        #expect(readers.allSatisfy { $0.received.isEmpty })
    }

    @Test(
        """
        [setting SessionQueueBytes] [refusal Q01] a queue holds as many bytes as the tenant allows
        """,
        arguments: [0, 100] as [UInt32])
    func queueBytes(expiry: UInt32) throws {
        let rig = try SettingRig(["SlowConsumerPolicy": "dropNewest"])
        let reader = slowReader(rig, expiry: expiry)
        let publisher = rig.connect("publisher")
        publish(rig, 1...2, publisher)
        try rig.set(["SessionQueueBytes": "1024"])
        rig.pass(20)
        _ = rig.publish(publisher, "q", String(repeating: "x", count: 2_000))
        rig.pass()
        #expect(rig.drops(.overflow) == 1)
        publish(rig, 3...3, publisher)
        #expect(rig.drops(.overflow) == 1)
        #expect(drain(rig, reader, expiry: expiry) == ["1", "2", "3"])
    }

    @Test(
        "[setting SlowConsumerPolicy] [refusal Q01] a full queue drops the newest or the oldest",
        arguments: [0, 100] as [UInt32])
    func dropPolicy(expiry: UInt32) throws {
        let rig = try SettingRig([
            "SessionInboxSize": expiry > 0 ? "3" : "2", "SlowConsumerPolicy": "dropNewest",
        ])
        let reader = slowReader(rig, expiry: expiry)
        let publisher = rig.connect("publisher")
        publish(rig, 1...4, publisher)
        try rig.set(["SlowConsumerPolicy": "dropOldest"])
        rig.pass(20)
        publish(rig, 5...5, publisher)
        #expect(rig.drops(.overflow) == 2)
        // Message 4 was dropped as the newest. The oldest is 2, or 1 if that is still in the queue.
        let rest = drain(rig, reader, expiry: expiry)
        #expect(rest == (expiry > 0 ? ["1", "2", "3", "5"] : ["1", "3", "5"]))
    }

    @Test("[setting SessionQueueBytes] a large message evicts as many old messages as needed")
    func largeBehindSmall() throws {
        let rig = try SettingRig(["SlowConsumerPolicy": "dropOldest", "SessionQueueBytes": "4096"])
        let reader = slowReader(rig)
        let publisher = rig.connect("publisher")
        publish(rig, 1...21, publisher)
        #expect(rig.drops(.overflow) == 0)
        // Two of these messages fit.
        let large = (1...3).map { String(repeating: "x", count: 1_500) + "\($0)" }
        for payload in large { _ = rig.publish(publisher, "q", payload) }
        #expect(rig.drops(.overflow) == 21)
        // A message that can never fit evicts nothing.
        _ = rig.publish(publisher, "q", String(repeating: "y", count: 5_000))
        #expect(rig.drops(.overflow) == 22)
        #expect(drain(rig, reader, expiry: 0) == ["1", large[1], large[2]])
    }

    @Test(
        """
        [setting SlowConsumerPolicy] [refusal D12] the disconnect policy closes the connection \
        when the queue is full
        """,
        arguments: [0, 100] as [UInt32])
    func endPolicy(expiry: UInt32) throws {
        let rig = try SettingRig(["SessionInboxSize": "1", "SlowConsumerPolicy": "dropNewest"])
        let reader = slowReader(rig, expiry: expiry)
        let publisher = rig.connect("publisher")
        publish(rig, 1...3, publisher)
        #expect(rig.end(of: reader) == nil)
        try rig.set(["SlowConsumerPolicy": "disconnect"])
        publish(rig, 4...4, publisher)
        #expect(rig.end(of: reader) == "DISCONNECT 0x97")
    }

    @Test(
        """
        [setting QueueQoS0Offline] [refusal Q05] QoS 0 for an offline session is queued only if \
        the setting is on
        """)
    func offlineQoS0() throws {
        let rig = try SettingRig()
        let reader = rig.connect("reader", to: 1, expiry: 100)
        #expect(rig.subscribe(reader, "q") == "0x2")
        rig.end(reader)
        let publisher = rig.connect("publisher")
        #expect(rig.publish(publisher, "q", "lost", qos: .atMostOnce) == "sent")
        #expect(rig.drops(.offlineQoS0) == 1)
        try rig.set(["QueueQoS0Offline": "true"])
        #expect(rig.publish(publisher, "q", "kept", qos: .atMostOnce) == "sent")
        rig.connect(reader, to: 2, expiry: 100)
        rig.pass()
        #expect(reader.payloads == ["kept"])
        #expect(rig.drops(.offlineQoS0) == 1)
    }

    @Test("[setting RefuseWhenQueuesFull] if off, only an essential queue fails a publish")
    func refusalOfFullQueues() throws {
        let rig = try SettingRig(["SessionInboxSize": "1"])
        let reader = rig.connect("reader", to: 1, expiry: 100)
        #expect(rig.subscribe(reader, "q") == "0x2")
        rig.end(reader)
        let publisher = rig.connect("publisher")
        #expect(rig.publish(publisher, "q", "kept") == "0x0")
        #expect(rig.publish(publisher, "q", "refused") == "0x97")
        try rig.set(["RefuseWhenQueuesFull": "false"])
        #expect(rig.publish(publisher, "q", "dropped") == "0x0")
        #expect(rig.drops(.overflow) == 2)
        try rig.set(["EssentialSubscribers": "client:reader"])
        #expect(rig.publish(publisher, "q", "refused") == "0x97")
    }

    @Test("[setting QoS0DropOldest] a full queue of QoS 0 drops its newest or its oldest")
    func qos0Policy() throws {
        let rig = try SettingRig(["QueueQoS0Offline": "true", "SessionInboxSize": "2"])
        let reader = rig.connect("reader", to: 1, expiry: 100) {
            $0.properties.receiveMaximum = 1
        }
        reader.acknowledges = false
        #expect(rig.subscribe(reader, "q") == "0x2")
        let publisher = rig.connect("publisher")
        // Nothing is pushed after the first message, so the queue fills while the client is
        // connected.
        publish(rig, 1...1, publisher)
        for payload in ["a", "b", "c"] {
            _ = rig.publish(publisher, "q", payload, qos: .atMostOnce)
        }
        #expect(rig.drops(.overflow) == 1)
        try rig.set(["QoS0DropOldest": "true"])
        rig.pass(20)
        _ = rig.publish(publisher, "q", "d", qos: .atMostOnce)
        #expect(rig.drops(.overflow) == 2)
        // The QoS 0 messages have not displaced any acknowledged QoS 1 message.
        publish(rig, 2...2, publisher)
        let rest = drain(rig, reader, expiry: 100)
        #expect(rest.filter { Int($0) == nil } == ["b", "d"])
        #expect(rest.filter { Int($0) != nil } == ["1", "2"])
    }

    @Test(
        """
        [setting MaxSendWindow] a client has at most as many unacknowledged messages as the tenant \
        allows
        """)
    func sendWindow() throws {
        let rig = try SettingRig(["MaxSendWindow": "8"])
        let reader = rig.connect("reader", to: 1)
        reader.acknowledges = false
        #expect(rig.subscribe(reader, "q") == "0x2")
        let publisher = rig.connect("publisher")
        publish(rig, 1...10, publisher)
        #expect(reader.received.count == 8)
        try rig.set(["MaxSendWindow": "9"])
        rig.pass()
        #expect(reader.received.count == 9)
        try rig.set(["MaxSendWindow": "65535"])
        rig.pass()
        #expect(reader.received.count == 10)
    }

    @Test("[setting MinSendPerSec] a client that reads slowly is still sent the tenant's minimum")
    func leastWindow() throws {
        let rig = try SettingRig(["MinSendPerSec": "1", "MaxUserPayloadBytes": "4MiB"])
        // The client's receive maximum is high, so only the socket limits what it is sent.
        let reader = rig.connect("reader", to: 1) { $0.properties.receiveMaximum = 100 }
        reader.acknowledges = false
        #expect(rig.subscribe(reader, "q") == "0x2")
        let publisher = rig.connect("publisher")
        let link = try #require(reader.link)
        let large = String(repeating: "x", count: 600_000)
        // The client does not read its socket. From the second message on, its output is above the
        // high watermark.
        for _ in 0..<6 {
            publisher.publish("q", large + "\(rig.next())", qos: .atLeastOnce)
        }
        func written() -> Int { rig.rig.rigWorkers[1].port[link.key]?.output.count ?? 0 }
        func wait() {
            for _ in 0..<100 {
                rig.rig.step()
                publisher.receive()
            }
        }
        wait()
        #expect(written() / large.utf8.count == 2)
        var wanted = TenantOverrides()
        try wanted.set("MinSendPerSec", to: "4")
        try wanted.set("MaxUserPayloadBytes", to: "4MiB")
        let overrides = wanted
        try rig.tenants.update { table throws(SettingError) in
            try table.store(overrides, for: .standard)
        }
        wait()
        #expect(written() / large.utf8.count == 4)
    }
}
