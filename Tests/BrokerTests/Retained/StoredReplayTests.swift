import MQTT
import Simulation
import Testing

@Suite("Retained messages for persistent sessions")
struct StoredReplayTests {
    @Test("all retained messages pass through a small queue that is shared with live messages")
    func amongLive() throws {
        let stage = try RigStage(settings: ["SessionInboxSize": "40"])
        let publisher = stage.client("publisher", to: 1)
        let count = 600
        for number in 0..<count {
            publisher.publish("kept/\(number)", "\(number)", qos: .atLeastOnce, retain: true)
            if number % 20 == 19 { stage.settle([publisher]) { publisher.sending.isEmpty } }
        }
        let subscriber = stage.client("subscriber", expiry: 600)
        _ = subscriber.subscribe(["kept/#", "live"])
        var live = 0
        stage.settle([publisher, subscriber]) {
            if publisher.sending.isEmpty, live < 2_000 {
                publisher.publish("live", "\(live)", qos: .atLeastOnce)
                live += 1
            }
            return subscriber.received.count(where: \.isRetained) == count || live == 2_000
        }
        let missing = Set((0..<count).map(String.init))
            .subtracting(subscriber.received.filter(\.isRetained).map(\.payload))
        #expect(missing.isEmpty, "\(missing.count) of \(count) after \(live) live messages")
    }
}
