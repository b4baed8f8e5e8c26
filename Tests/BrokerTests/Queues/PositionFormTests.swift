import Base
import MQTT
import Policy
import Queues
import Simulation
import Testing

@Suite("The form of a replay's positions")
struct PositionFormTests {
    @Test("a new replay has positions of four parts")
    func parts() throws {
        let cluster = try QueueStage()
        var stream = StoredStream("s", in: .standard, number: 1, topics: ["a"])
        stream.partitions = 2
        cluster.trace(Reconciler(try cluster.store(stream)))
        let client = cluster.stage.client("reader")
        #expect(cluster.stage.subscribe(client, "$replay/s/earliest/+/#") == [.grantedQoS2])
        client.publish("a", "1", qos: .atLeastOnce)
        cluster.stage.settle([client]) { !client.received.isEmpty }
        let topic = try #require(client.received.first?.topic)
        #expect(topic.split(separator: "/")[3].split(separator: "-").count == 4)
    }
}
