import Base
import Broker
import MQTT
import Policy
import Simulation
import Testing

/// Tests rejections caused by unresponsive ranges. From some point on, every proposal and query to
/// the rig's range hosts is lost, rejected or late.
@Suite("Rejections when a range does not respond")
struct UnreachableRangeTests {
    private func stored(_ packet: inout ConnectPacket) {
        packet.cleanStart = false
        packet.properties.sessionExpiryInterval = 600
    }

    @Test("[refusal C24] CONNECT is rejected when the client ID claim times out")
    func claim() throws {
        let rig = try RefusalRig { $0.hostFaultPercent = 100 }.rig
        for (version, code) in [(ProtocolVersion.v5, 0x88), (.v311, 3)]
            as [(ProtocolVersion, UInt8)]
        {
            let wire = try #require(RigWire(rig, version))
            wire.send(ClientPackets.connect(version, "client"))
            wire.expectResponses(.connack(code), .closed)
        }
    }

    @Test("[refusal P14] a publish is rejected when the route query times out")
    func match() throws {
        let node = try RefusalRig()
        let newer = try node.open("newer")
        let older = try node.open("older", .v311)
        node.rig.setHostFaults(percent: 100)
        newer.send(ClientPackets.publish("x/1"))
        newer.send(ClientPackets.publish("x/2", qos: .atLeastOnce, packetID: 7))
        older.send(ClientPackets.publish("x/3", qos: .atLeastOnce, version: .v311, packetID: 7))
        newer.expectResponses(.puback(0x83))
        older.expectResponses(.closed)
        #expect(node.drops(.storeError) == 3)
        newer.send([0xC0, 0])
        newer.expectResponses(.pingresp)
    }

    @Test(
        "[refusal S15] a subscription is rejected when its range is unreachable",
        arguments: [0, 600 as UInt32])
    func subscribe(expiry: UInt32) throws {
        let node = try RefusalRig()
        let newer = try node.open("newer") { $0.properties.sessionExpiryInterval = expiry }
        let older = try node.open("older", .v311) { $0.cleanStart = expiry == 0 }
        node.rig.setHostFaults(percent: 100)
        newer.send(ClientPackets.subscribe("x"))
        older.send(ClientPackets.subscribe("x", version: .v311))
        newer.expectResponses(.suback([0x83]))
        older.expectResponses(.closed)
    }

    @Test("a rejected subscription receives nothing through another client's route")
    func refusedSubscription() throws {
        let node = try RefusalRig()
        let publisher = try node.open("publisher")
        let refused = try node.open("refused")
        node.rig.setHostFaults(percent: 100)
        refused.send(ClientPackets.subscribe("a"))
        refused.expectResponses(.suback([0x83]))
        node.rig.setHostFaults(percent: 0)
        let granted = try node.subscriber("granted")
        publisher.send(ClientPackets.publish("a", [1], qos: .atLeastOnce))
        publisher.expectResponses(.puback(0))
        #expect(granted.delivery()?.payload == [1])
        refused.send([0xC0, 0])
        #expect(refused.next()?.first == 0xD0)
    }

    @Test("[refusal U06] an UNSUBSCRIBE is rejected when its range is unreachable")
    func unsubscribe() throws {
        let node = try RefusalRig()
        let newer = try node.subscriber("newer", change: stored)
        let older = try node.subscriber("older", .v311) { $0.cleanStart = false }
        node.rig.setHostFaults(percent: 100)
        newer.send(ClientPackets.packet(0xA2, [0, 1, 0] + ClientPackets.text("a")))
        older.send(ClientPackets.packet(0xA2, [0, 1] + ClientPackets.text("a")))
        newer.expectResponses(.unsuback([0x83]))
        older.expectResponses(.closed)
    }

    @Test(
        """
        [refusal D15] a persistent session is disconnected when its acknowledgement cannot be \
        stored
        """,
        arguments: [ProtocolVersion.v5, .v311])
    func acknowledgement(version: ProtocolVersion) throws {
        let node = try RefusalRig()
        let wire = try node.subscriber("stored", qos: .exactlyOnce, version) {
            $0.cleanStart = false
            if version == .v5 { $0.properties.sessionExpiryInterval = 600 }
        }
        let publisher = try node.open("publisher")
        publisher.send(ClientPackets.publish("a", [1], qos: .exactlyOnce))
        let delivery = try #require(wire.delivery())
        node.rig.setHostFaults(percent: 100)
        wire.send([0x50, 2] + delivery.packetID)
        if version == .v5 { wire.expectResponses(.disconnect(0x89)) }
        wire.expectResponses(.closed)
    }

    @Test(
        "[refusal D16] a message is not acknowledged when it is unknown whether it was stored",
        arguments: [ProtocolVersion.v5, .v311])
    func insert(version: ProtocolVersion) throws {
        let node = try RefusalRig()
        let receiver = try node.subscriber("receiver", change: stored)
        let publisher = try node.open("publisher", version)
        publisher.send(
            ClientPackets.publish("a", [1], qos: .atLeastOnce, version: version, packetID: 1))
        publisher.expectResponses(.puback(0))
        #expect(receiver.delivery()?.payload == [1])
        node.rig.setHostFaults(percent: 100)
        publisher.send(
            ClientPackets.publish("a", [2], qos: .atLeastOnce, version: version, packetID: 2))
        if version == .v5 { publisher.expectResponses(.disconnect(0x89)) }
        publisher.expectResponses(.closed)
    }
}
