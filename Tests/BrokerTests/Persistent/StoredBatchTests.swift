import Base
import Broker
import MQTT
import Simulation
import Testing

@Suite("Batches of publishes for a persistent session")
struct StoredBatchTests {
    /// Returns a publisher whose routes to the topics are cached, and their subscriber.
    private func pair(
        _ stage: RigStage, _ topics: [String], _ version: ProtocolVersion = .v5
    ) -> (publisher: RigClient, subscriber: RigClient) {
        let publisher = stage.client("publisher", version: version)
        let subscriber = stage.client("subscriber", expiry: 600)
        _ = stage.subscribe(subscriber, "plant/#")
        for topic in topics + topics + topics {
            publisher.sendRaw(PublishBatchTests.publishes(version, topic, .atMostOnce, 0..<1))
            stage.pass([publisher, subscriber])
        }
        return (publisher, subscriber)
    }

    @Test(
        "the messages of one read share a command, and keep their topics and order",
        arguments: [ProtocolVersion.v311, .v5], [QoS.atLeastOnce, .exactlyOnce])
    func sharedCommand(version: ProtocolVersion, qos: QoS) throws {
        let stage = try RigStage(workers: 1)
        let topics = ["plant/1", "plant/second"]
        let (publisher, subscriber) = pair(stage, topics, version)
        let host = stage.rig.rigWorkers[0].worker.host
        let (commands, earlier) = (host.metrics.commands, subscriber.received.count)
        publisher.sendRaw(
            (0..<40).flatMap {
                PublishBatchTests.publishes(version, topics[$0 / 3 % 2], qos, $0..<$0 + 1)
            })
        stage.pass([publisher, subscriber], turns: 100)
        let received = subscriber.received.dropFirst(earlier)
        #expect(received.map(\.payload) == (0..<40).map { "\($0)" })
        #expect(received.map(\.topic) == (0..<40).map { topics[$0 / 3 % 2] })
        #expect(publisher.codes.count == 40 && subscriber.complaints == [])
        #expect(host.metrics.commands - commands < 20)
        let successor = stage.client("subscriber", expiry: 600, cleanStart: false)
        stage.pass([successor])
        #expect(successor.received.isEmpty)
    }

    @Test("a queue that fills within a batch refuses exactly the messages that it lacks")
    func fillsUp() throws {
        let stage = try RigStage(
            workers: 1, settings: ["SessionInboxSize": "12", "SlowConsumerPolicy": "backpressure"])
        let (publisher, subscriber) = pair(stage, ["plant/1"])
        subscriber.leave()
        stage.pass([publisher])
        publisher.sendRaw(PublishBatchTests.publishes(.v5, "plant/1", .atLeastOnce, 0..<20))
        stage.settle([publisher]) { publisher.codes.count == 20 }
        for (packetID, code) in publisher.codes {
            #expect(code == (packetID <= 12 ? .success : .quotaExceeded))
        }
        #expect(stage.drops(.overflow) == 8)
        let successor = stage.client("subscriber", expiry: 600, cleanStart: false)
        stage.pass([successor], turns: 100)
        #expect(successor.received.map(\.payload) == (0..<12).map { "\($0)" })
    }
}
