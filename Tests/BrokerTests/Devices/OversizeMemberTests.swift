import Base
import MQTT
import Simulation
import Testing

@Suite("A persistent QoS 2 member that is leased messages beyond its Maximum Packet Size")
struct OversizeMemberTests {
    @Test("it gets the next messages without waiting for a timer", arguments: 0..<3)
    func goesOn(worker: Int) throws {
        let stage = try RigStage(workers: 3) { $0.hasDisk = true }
        let member = stage.client("member", to: worker, expiry: 3_600, cleanStart: false) {
            $0.properties.receiveMaximum = 2
            $0.properties.maximumPacketSize = 100
        }
        _ = stage.subscribe(member, "$share/g/job")
        let backend = stage.client("backend")
        for number in 0..<11 {
            backend.publish("job", "\(number)", qos: .exactlyOnce, padding: number < 8 ? 200 : 0)
        }
        stage.pass([backend, member], for: .seconds(2))
        #expect(member.received.map(\.payload) == ["8", "9", "10"])
    }
}
