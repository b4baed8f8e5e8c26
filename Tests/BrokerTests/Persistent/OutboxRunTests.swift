import Base
import Broker
import KV
import MQTT
import Simulation
import Testing

@Suite("A burst of retained QoS 2 from a persistent session")
struct OutboxRunTests {
    private static let payloads = (0..<64).map { "\($0)" }
    private let stage: RigStage
    private let publisher: RigClient
    private let subscriber: RigClient

    init() throws {
        stage = try RigStage { $0.rangesPerStore = 1 }
        publisher = stage.client("publisher", expiry: 600, cleanStart: false)
        subscriber = stage.client("subscriber", to: 1, expiry: 600, cleanStart: false)
        _ = stage.subscribe(subscriber, "state/#")
        subscriber.cut()
        stage.pass([publisher])
    }

    /// Publishes to eight topics in turn. The messages of the first are not retained.
    private func publish() {
        for (number, payload) in Self.payloads.enumerated() {
            let topic = number % 8
            publisher.publish("state/\(topic)", payload, qos: .exactlyOnce, retain: topic > 0)
        }
    }

    private func expectDeliveredAndRetained() {
        stage.connect(subscriber, to: 1, expiry: 600, cleanStart: false)
        stage.settle([subscriber]) { subscriber.received.count >= Self.payloads.count }
        #expect(subscriber.received.map(\.payload) == Self.payloads)
        let reader = stage.client("reader")
        _ = stage.subscribe(reader, "state/#")
        stage.settle([reader]) { reader.received.count >= 7 }
        #expect(reader.received.map(\.payload).sorted() == Array(Self.payloads.suffix(7)))
    }

    @Test("the messages share their commits, and keep their order")
    func sharedCommits() {
        let entries = { stage.rig.rigWorkers.reduce(0) { $0 + $1.worker.host.metrics.entries } }
        let before = entries()
        publish()
        stage.settle([publisher]) { publisher.sending.isEmpty }
        // One at a time, each retained message takes a commit in each of two stores.
        #expect(entries() - before < 100)
        expectDeliveredAndRetained()
    }

    @Test("an outage of a worker loses and reorders nothing", arguments: 0..<3, [2, 5, 8, 12])
    func outage(worker: Int, turns: Int) {
        publish()
        stage.pass([publisher], turns: turns)
        stage.rig.isolated = [worker]
        for _ in 0..<24 {
            stage.rig.skip(.milliseconds(500))
            stage.pass([publisher], turns: 1)
        }
        stage.rig.isolated = []
        publisher.cut()
        stage.connect(publisher, expiry: 600, cleanStart: false)
        stage.settle([publisher]) { publisher.isConnected }
        publisher.resumeSending()
        stage.settle([publisher]) { publisher.sending.isEmpty }
        expectDeliveredAndRetained()
    }
}
