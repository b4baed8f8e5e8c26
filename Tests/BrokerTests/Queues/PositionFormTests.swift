import Base
import MQTT
import Policy
import Queues
import Simulation
import Testing

@Suite("The form of a replay's positions")
struct PositionFormTests {
    @Test(
        "[setting CompatibleWithRelease6] the setting decides the number of parts",
        arguments: [("true", 3), ("false", 4)])
    func parts(isOn: String, count: Int) throws {
        var defaults = TenantOverrides()
        try defaults.set("CompatibleWithRelease6", to: isOn)
        var table = TenantTable()
        table.configure(defaults: defaults, tenants: [:], acceptsUnknown: true)
        let cluster = try QueueStage { $0.tenants = TenantStore(table) }
        var stream = StoredStream("s", in: .standard, number: 1, topics: ["a"])
        stream.partitions = 2
        cluster.trace(Reconciler(try cluster.store(stream)))
        let client = cluster.stage.client("reader")
        #expect(cluster.stage.subscribe(client, "$replay/s/earliest/+/#") == [.grantedQoS2])
        client.publish("a", "1", qos: .atLeastOnce)
        cluster.stage.settle([client]) { !client.received.isEmpty }
        let topic = try #require(client.received.first?.topic)
        #expect(topic.split(separator: "/")[3].split(separator: "-").count == count)
    }
}
