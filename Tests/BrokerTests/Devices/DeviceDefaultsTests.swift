import Base
import Broker
import MQTT
import Policy
import Simulation
import Testing

@Suite("Defaults that devices rely on")
struct DeviceDefaultsTests {
    private static let will = WillMessage(
        topic: Array("a".utf8), payload: [1], qos: .atMostOnce, retain: false)

    @Test("a 3.x session lasts 30 days and an MQTT 5 session as long as it asks")
    func sessionExpiry() {
        var settings = TenantSettings()
        #expect(settings.mqtt3SessionSeconds == 30 * 86_400)
        #expect(settings.mqtt5SessionSecondsMax == .max)
        settings.sessionExpirySecondsMax = 100 * 86_400
        #expect(settings.mqtt3SessionSeconds == 100 * 86_400)
        #expect(settings.mqtt5SessionSecondsMax == 100 * 86_400)
    }

    @Test(
        "a bridge gets no echo and sees the retain flag", arguments: [ProtocolVersion.v31, .v311],
        [true, false])
    func bridge(version: ProtocolVersion, cleanStart: Bool) throws {
        let node = try RefusalRig()
        let bridge = try #require(RigWire(node.rig, version))
        var hello = ClientPackets.connect(version, "edge") { $0.cleanStart = cleanStart }
        hello[4 + Int(hello[3])] |= 0x80
        bridge.send(hello + ClientPackets.subscribe("a", qos: .atLeastOnce, version: version))
        bridge.expectResponses(.connack(0), .suback([1]))
        bridge.send(ClientPackets.publish("a", [1], qos: .atLeastOnce, version: version))
        #expect(bridge.next()?.first == 0x40)
        try node.open("office").send(
            ClientPackets.publish("a", [2], qos: .atLeastOnce, retain: true))
        let delivery = try #require(bridge.next())
        #expect(delivery.first == 0x33 && delivery.last == 2)
    }

    @Test(
        "a $ topic that is not reserved is delivered, but not through a leading wildcard",
        arguments: ["$aws/things/lamp", "$SYSTEM", "$SYS/broker/connection/lamp/state"])
    func dollarTopics(topic: String) throws {
        let node = try RefusalRig()
        let exact = try node.open("exact")
        let wild = try node.open("wild")
        exact.send(ClientPackets.subscribe(topic))
        wild.send(ClientPackets.subscribe("#"))
        node.pass()
        try node.open("lamp").send(
            ClientPackets.publish(topic, [1]) + ClientPackets.publish("plain", [2]))
        #expect(exact.delivery()?.payload == [1])
        #expect(wild.delivery()?.payload == [2])
    }

    @Test(
        "a will is postponed at shutdown and is published only if its client does not reconnect",
        arguments: [true, false])
    func postponedWill(returns: Bool) throws {
        let node = try RefusalRig(workers: 2)
        let observer = try node.subscriber(to: 1)
        let device = try node.open("device") {
            ($0.will, $0.keepAlive) = (Self.will, 4)
        }
        node.rig.rigWorkers[0].worker.drain()
        device.expectResponses(.disconnect(0x8B), .closed)
        node.pass()
        observer.read()
        #expect(observer.waitingDelivery() == nil)
        if returns { _ = try node.open("device", to: 1) }
        for _ in 0..<40 {
            node.rig.skip(.milliseconds(500))
            node.pass(3)
        }
        observer.read()
        #expect((observer.waitingDelivery() == nil) == returns)
    }

    @Test(
        "SUBSCRIBE and UNSUBSCRIBE take effect after the publishes before them",
        arguments: [true, false])
    func packetOrder(retain: Bool) throws {
        let node = try RefusalRig(workers: 3)
        let client = try node.open("client")
        for number in 0..<20 {
            let topic = "order/\(number)"
            // Retain Handling 2: no retained message is sent for the subscription.
            let subscribe = ClientPackets.packet(
                0x82, [0, 1, 0] + ClientPackets.text(topic) + [0x20])
            let unsubscribe = ClientPackets.packet(0xA2, [0, 1, 0] + ClientPackets.text(topic))
            client.send(
                ClientPackets.publish(topic, [1], retain: retain) + subscribe
                    + ClientPackets.publish(topic, [2], retain: retain) + unsubscribe)
            let packets = (0..<3).compactMap { _ in client.next() }
            #expect(packets.map { $0[0] >> 4 } == [9, 3, 11])
            #expect(packets.dropFirst().first?.last == 2)
        }
    }

    @Test("another user gets the client id of a clean session that has just ended")
    func clientIDIsFreed() throws {
        let node = try RefusalRig(workers: 3)
        for number in 0..<50 {
            let client = try node.open("shared", to: number % 3) {
                ($0.username, $0.will) = (Array("user-\(number)".utf8), Self.will)
            }
            client.send([0xE0, 0])
        }
    }

    @Test(
        "[setting MaxKeepAliveSeconds] a keep alive of 0 or above the cap is replaced by the cap",
        arguments: [0, 65_535] as [UInt16])
    func keepAliveCap(seconds: UInt16) throws {
        let stage = try RigStage(settings: ["MaxKeepAliveSeconds": "30"])
        let client = stage.client("client") { $0.keepAlive = seconds }
        #expect(client.connack?.properties.serverKeepAlive == 30)
        let node = try RefusalRig(["MaxKeepAliveSeconds": "30"])
        let silent = try node.open("silent", .v311) { $0.keepAlive = seconds }
        node.rig.skip(.seconds(46))
        #expect(node.rig.run { node.rig.isGone(silent.link) })
    }

    @Test(
        """
        [setting WriteTimeoutSeconds] [event writeTimeout] [refusal D30] a write stall closes the \
        connection
        """,
        arguments: [true, false])
    func writeTimeout(reads: Bool) throws {
        let node = try RefusalRig(["WriteTimeoutSeconds": "5"])
        let subscriber = try node.subscriber(qos: .atMostOnce)
        let publisher = try node.open("publisher")
        for _ in 0..<10 {
            if reads { subscriber.read() }
            publisher.send(ClientPackets.publish("a", [1]))
            node.rig.skip(.seconds(1))
            node.pass(3)
            node.rig.rigWorkers[0].worker.checkWrites()
        }
        node.pass()
        let timeouts = node.rig.events.filter { $0.event.kind == .writeTimeout }
        #expect(timeouts.map(\.subject?.clientID) == (reads ? [] : ["subscriber"]))
    }
}
