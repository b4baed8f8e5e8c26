import Base
import MQTT
import Policy
import Simulation
import Testing

@Suite("The send window of a persistent session")
struct SendWindowTests {
    @Test("a raised MaxSendWindow lets a connected session have more QoS 2 messages in flight")
    func widened() throws {
        let rig = Rig(seed: 1, RigOptions())
        func setWindow(_ window: Int) throws {
            var settings = TenantOverrides()
            try settings.set("MinSendPerSec", to: "1")
            try settings.set("MaxSendWindow", to: "\(window)")
            try rig.options.tenants.update { [settings] table throws(SettingError) in
                try table.store(settings, for: .standard)
            }
        }
        try setWindow(2)
        let (device, backend) = (RigClient(rig, "device"), RigClient(rig, "backend"))
        let clients = [device, backend]
        device.connect(to: 0, cleanStart: false, expirySeconds: 300) {
            $0.properties.receiveMaximum = 10
        }
        backend.connect(to: 1)
        let request = device.subscribe(["t"])
        #expect(rig.settle(clients) { device.responses[request] != nil && backend.isConnected })
        device.defersAcknowledgements = true
        for number in 0..<8 { backend.publish("t", "\(number)", qos: .exactlyOnce) }
        #expect(rig.settle(clients) { backend.sending.isEmpty && device.received.count == 2 })
        try setWindow(5)
        // The device's worker adopts the setting in its next turn.
        device.publish("other", "")
        #expect(rig.settle(clients) { device.received.count == 5 })
    }
}
