import MQTT
import Policy
import Simulation
import Testing

@Suite("Extended topics")
struct ExtendedTopicTests {
    @Test(
        "[setting ExtendedTopics] [setting QueuePrefix] the settings decide what $queue/ receives",
        arguments: [
            ("false", "shared", ["$queue/a"]), ("true", "shared", ["a"]), ("true", "named", []),
        ])
    func queue(isOn: String, prefix: String, topics: [String]) throws {
        var (defaults, table, options) = (TenantOverrides(), TenantTable(), RigOptions())
        try defaults.set("ExtendedTopics", to: isOn)
        try defaults.set("QueuePrefix", to: prefix)
        table.configure(defaults: defaults, tenants: [:], acceptsUnknown: true)
        options.tenants = TenantStore(table)
        let rig = Rig(seed: 1, options)
        let client = RigClient(rig, "client")
        client.connect(to: 0)
        let request = client.subscribe(["$queue/a"])
        #expect(rig.settle([client]) { client.responses[request] != nil })
        #expect(client.responses[request]?.first?.isFailure == topics.isEmpty)
        for topic in ["a", "$queue/a"] { client.publish(topic, topic, qos: .atLeastOnce) }
        #expect(rig.settle([client]) { client.sending.isEmpty })
        #expect(client.received.map(\.topic) == topics)
    }
}
