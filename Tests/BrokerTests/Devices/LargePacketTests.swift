import Base
import Broker
import MQTT
import Policy
import Simulation
import Testing

@Suite("Large packets")
struct LargePacketTests {
    /// Uploads get 40 % of the memory, which by default is 2 MiB here.
    private func smallNode(memory: Int = 5 << 20) throws -> RefusalRig {
        var limits = NodeLimits()
        limits.memory = memory
        return try RefusalRig(workers: 2) { $0.limits = NodeLimitStore(limits) }
    }

    private static func publish(_ size: Int) -> [UInt8] {
        ClientPackets.publish(
            "a", [UInt8](repeating: 7, count: size), qos: .atLeastOnce, retain: true)
    }

    private func isPaused(_ wire: RigWire) -> Bool {
        wire.rig.rigWorkers[wire.link.worker].port[wire.link.key]?.isPaused == true
    }

    @Test("a packet of 8 MiB reaches a persistent session, even if it exceeds the budget")
    func passes() throws {
        let node = try smallNode(memory: 16 << 20)
        let subscriber = try node.subscriber(to: 1) { $0.properties.sessionExpiryInterval = 60 }
        let publisher = try node.open("publisher")
        let size = (8 << 20) - 16
        publisher.send(Self.publish(size))
        publisher.expectResponses(.puback(0))
        #expect(subscriber.delivery()?.payload.count == size)
    }

    @Test("QoS 0 of 8 MiB reaches another worker, and so does the small message behind it")
    func atMostOnce() throws {
        let node = try RefusalRig(workers: 2)
        let subscriber = try node.subscriber(to: 1)
        let publisher = try node.open("publisher")
        node.rig.rigWorkers[0].port.backlog = 1 << 20
        let size = (8 << 20) - 16
        publisher.send(
            ClientPackets.publish("a", [UInt8](repeating: 7, count: size))
                + ClientPackets.publish("a", [1]))
        node.pass()
        #expect(subscriber.delivery()?.payload.count == size)
        #expect(subscriber.delivery()?.payload == [1])
    }

    @Test("packets beyond the budget are not read until earlier ones are done")
    func waitsForMemory() throws {
        let node = try smallNode()
        let packet = Self.publish(1_500_000)
        let senders = try (0..<6).map { try node.open("sender-\($0)", to: $0 % 2) }
        for sender in senders { sender.send(Array(packet[..<1_000])) }
        node.pass(5)
        #expect(senders.count(where: isPaused) == 5)
        for sender in senders { sender.send(Array(packet[1_000...])) }
        for sender in senders { sender.expectResponses(.puback(0x10)) }
    }

    @Test("[refusal D31] a sender that stalls loses its reservation only when another needs it")
    func stalledSender() throws {
        let node = try smallNode()
        let packet = Self.publish(1_500_000)
        let stalled = try node.open("stalled")
        stalled.send(Array(packet[..<1_000]))
        node.pass()
        node.rig.skip(.seconds(60))
        node.pass()
        #expect(node.rig.isOpen(stalled.link))
        let other = try node.open("other", to: 1)
        other.send(Array(packet[..<1_000]))
        node.pass(5)
        other.send(Array(packet[1_000...]))
        other.expectResponses(.puback(0x10))
        stalled.expectResponses(.disconnect(0x89), .closed)
    }
}
