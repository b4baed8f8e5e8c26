import Base
import Broker
import MQTT
import NodeAPI
import Simulation
import Testing

@Suite("Full queues of offline subscribers")
struct FullQueueTests {
    /// A subscriber with a persistent session that is offline.
    private func offline(_ rig: SettingRig, _ name: String = "offline", _ filter: String = "q")
        -> RigClient
    {
        let client = rig.connect(name, to: 1, expiry: 600)
        #expect(rig.subscribe(client, filter) == "0x2")
        rig.end(client)
        return client
    }

    @Test(
        "[refusal Q01] MQTT 5 publishers get 0x97, and subscribers with room get the message",
        arguments: [QoS.atLeastOnce, .exactlyOnce], [0, 600] as [UInt32])
    func refuses(qos: QoS, publisherExpiry: UInt32) throws {
        let rig = try SettingRig(["SessionInboxSize": "30", "SlowConsumerPolicy": "backpressure"])
        let away = offline(rig)
        let live = rig.connect("live", to: 2)
        #expect(rig.subscribe(live, "q") == "0x2")
        let publisher = rig.connect("publisher", expiry: publisherExpiry)
        publisher.publish(0..<40, qos: qos)
        #expect(rig.settle { publisher.sending.isEmpty && live.received.count == 40 })
        #expect(publisher.count(.success) == 30 && publisher.count(.quotaExceeded) == 10)
        #expect(rig.drops(.overflow) == 10)
        rig.connect(away, expiry: 600)
        #expect(rig.settle { away.received.count == 30 })
        #expect(away.receivedNumbers == Array(0..<30))
    }

    @Test(
        """
        a QoS 2 publisher that reconnects at any moment is rejected, and no subscriber gets two \
        copies
        """,
        arguments: 0..<14)
    func reconnects(steps: Int) throws {
        let rig = try SettingRig(["SessionInboxSize": "1", "SlowConsumerPolicy": "backpressure"])
        _ = offline(rig)
        let live = rig.connect("live", to: 2)
        #expect(rig.subscribe(live, "q") == "0x2")
        let publisher = rig.connect("publisher", expiry: 600)
        #expect(rig.publish(publisher, "q", "0", qos: .exactlyOnce) == "0x0")
        let packetID = publisher.publish("q", "1", qos: .exactlyOnce)
        for _ in 0..<steps { rig.rig.step() }
        publisher.cut()
        rig.connect(publisher, to: 2, expiry: 600)
        publisher.resumeSending()
        #expect(rig.settle { publisher.sending.isEmpty })
        #expect(publisher.acknowledged["1"] == .quotaExceeded)
        // The rejection has freed the packet ID for a new message.
        publisher.sendRaw(
            ClientPackets.publish("q", Array("2".utf8), qos: .exactlyOnce, packetID: packetID))
        rig.pass(60)
        #expect(live.receivedNumbers == [0, 1, 2])
    }

    @Test("MQTT 3.1.1 publishers are acknowledged, and the drop is counted")
    func acknowledges() throws {
        let rig = try SettingRig(["SessionInboxSize": "3"])
        _ = offline(rig)
        let publisher = rig.connect("publisher", .v311)
        publisher.publish(0..<5)
        #expect(rig.settle { publisher.count(.success) == 5 })
        #expect(rig.drops(.overflow) == 2 && rig.end(of: publisher) == nil)
    }

    @Test(
        "the policy hold makes MQTT 3.1.1 publishers wait for room", arguments: ["q", "$share/g/q"])
    func holds(filter: String) throws {
        let rig = try SettingRig([
            "SessionInboxSize": "3", "SlowConsumerPolicy": "hold",
            "SlowConsumerTimeoutSeconds": "1",
        ])
        let away = offline(rig, "offline", filter)
        let publisher = rig.connect("publisher", .v311)
        publisher.publish(0..<8)
        rig.pass(1_500)
        #expect(publisher.count(.success) == 3)
        #expect(rig.publish(rig.connect("five"), "q", "8") == "0x97")
        rig.connect(away, expiry: 600)
        #expect(rig.settle { publisher.count(.success) == 8 && away.received.count == 8 })
        #expect(away.receivedNumbers == Array(0..<8))
    }

    @Test("a publish through the API is refused with 0x97")
    func api() throws {
        let rig = try SettingRig(["SessionInboxSize": "1"])
        _ = offline(rig)
        #expect(rig.publish(rig.connect("publisher"), "q") == "0x0")
        var message = AdminMessage(topic: Array("q".utf8))
        message.qos = .atLeastOnce
        let response = RigAdminClient(rig.rig).ask(
            .publish(AdminPublish(tenant: .standard, message: message)))
        #expect(response == .published(.refused(.quotaExceeded)))
    }

    @Test("the queue of an offline session follows a changed limit")
    func followsSettings() throws {
        let rig = try SettingRig(["SessionInboxSize": "1"])
        _ = offline(rig)
        let publisher = rig.connect("publisher")
        #expect([rig.publish(publisher, "q"), rig.publish(publisher, "q")] == ["0x0", "0x97"])
        try rig.set(["SessionInboxSize": "2"])
        #expect([rig.publish(publisher, "q"), rig.publish(publisher, "q")] == ["0x0", "0x97"])
    }

    @Test("near the node's budget the largest backlog is refused, and a small one is not")
    func budget() throws {
        var limits = NodeLimits()
        limits.queuedBytesMax = 1 << 20
        let rig = try SettingRig { $0.limits = NodeLimitStore(limits) }
        _ = [offline(rig, "large", "large"), offline(rig, "small", "small")]
        let publisher = rig.connect("publisher")
        let padding = String(repeating: "x", count: 50_000)
        let codes = (0..<25).map { rig.publish(publisher, "large", "\($0)" + padding) }
        #expect(codes.prefix(13).allSatisfy { $0 == "0x0" })
        #expect(codes.suffix(5).allSatisfy { $0 == "0x97" })
        #expect(rig.drops(.queueBudget) == codes.count { $0 == "0x97" })
        #expect(rig.publish(publisher, "small", padding) == "0x0")
    }

    @Test("the backlog limit shrinks as free disk space approaches the reserve")
    func diskReserve() {
        var limits = NodeLimits()
        limits.diskReserve = 1 << 30
        let load = NodeLoad()
        let caps = [41, 6, 1].map { (free: UInt64) in
            load.recordDiskSpace(Directory.Space(available: free << 30, total: 100 << 30))
            return BacklogAllowance(used: 0, quota: 0, load.queueSpace(limits)).queueBytesMax
        }
        #expect(caps == [128 << 30, 16 << 30, 64 << 20])
    }
}
