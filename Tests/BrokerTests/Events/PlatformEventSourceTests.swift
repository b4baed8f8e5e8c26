import Broker
import MQTT
import Policy
import Simulation
import Testing

@Suite("Platform events that workers raise")
struct PlatformEventSourceTests {
    @Test("[setting EventTopicsEnabled] events are raised only while the setting is on")
    func followsSetting() throws {
        let node = try SettingRig()
        func visit() -> [PlatformEvent] {
            node.end(node.connect("pump-7"))
            return node.rig.rigWorkers.flatMap { $0.worker.takePlatformEvents() }
        }
        #expect(visit().isEmpty)
        try node.set(["EventTopicsEnabled": "true"])
        let (first, second) = (visit(), visit())
        #expect(first.map(\.type) == [.connected, .disconnected])
        #expect(first.allSatisfy { $0.isForTopics && $0.subject.clientID == "pump-7" })
        #expect(first.first?.connection == first.last?.connection)
        #expect(first.first?.connection ?? .max < second.first?.connection ?? 0)
        try node.set(["EventTopicsEnabled": "false"])
        #expect(visit().isEmpty)
    }
}
