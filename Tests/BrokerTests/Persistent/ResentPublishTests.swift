import Base
import MQTT
import Simulation
import Testing

@Suite("Order when a publisher sends messages again that a sleeping device's queue already has")
struct ResentPublishTests {
    /// The backend publishes A, and B ten seconds later, and misses both acknowledgements. The
    /// device wakes after ten more seconds. Then the backend returns and sends both again.
    private func arrivals(qos: QoS, expirySeconds: UInt32) throws -> [String] {
        let rig = Rig(seed: 7)
        let (backend, device) = (RigClient(rig, "backend"), RigClient(rig, "device"))
        func pass(_ seconds: Int, _ clients: [RigClient] = []) {
            let end = rig.now + .seconds(seconds)
            #expect(rig.settle(clients, 100_000) { rig.now >= end })
        }
        func connect(_ client: RigClient) throws {
            client.connect(to: 0, cleanStart: false, expirySeconds: 3_600)
            try #require(rig.settle([client]) { client.isConnected })
        }
        try connect(device)
        let asked = device.subscribe(["commands"])
        try #require(rig.settle([device]) { device.responses[asked] != nil })
        device.cut()
        try connect(backend)
        for payload in ["A", "B"] {
            backend.publish("commands", payload, qos: qos, expirySeconds: expirySeconds)
            pass(10)
        }
        backend.cut()
        try connect(device)
        pass(1, [device])
        try connect(backend)
        backend.resumeSending()
        pass(1, [backend, device])
        #expect(backend.sending.isEmpty)
        return device.received.map(\.payload)
    }

    @Test("with QoS 1, the repetitions follow the first copies in order")
    func atLeastOnce() throws {
        #expect(try arrivals(qos: .atLeastOnce, expirySeconds: 60) == ["A", "B", "A", "B"])
    }

    /// An expired message is deleted [MQTT-3.3.2-5], and a PUBLISH that follows its PUBACK is a new
    /// message [MQTT-4.3.2-5].
    @Test("with QoS 1, the repetition of an expired message is delivered, and then the later one")
    func expiredAtLeastOnce() throws {
        #expect(try arrivals(qos: .atLeastOnce, expirySeconds: 15) == ["B", "A", "B"])
    }

    @Test("with QoS 2, an expired message does not return")
    func expiredExactlyOnce() throws {
        #expect(try arrivals(qos: .exactlyOnce, expirySeconds: 15) == ["B"])
    }
}
