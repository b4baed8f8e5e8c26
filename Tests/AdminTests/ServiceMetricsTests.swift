import Base
import JSONCoding
import NodeAPI
import NodeServices
import Policy
import TestKit
import Testing

@Suite("The metrics of services", .serialized, .ownThreads)
struct ServiceMetricsTests {
    @Test("a registered metric is served with its labels until it is removed")
    func page() throws {
        let rig = try AdminRig()
        let registry = rig.node.adminGateway.serviceMetrics
        let sent = ServiceMetric("sink_sent_total", .counter, labels: ["sink"], help: "Sent.")
        try registry.register(sent, labels: ["a\"b"]).add(3)
        let expected = """
            # HELP apus_sink_sent_total Sent.
            # TYPE apus_sink_sent_total counter
            apus_sink_sent_total{sink="a\\"b"} 3

            """
        #expect(try #require(rig.request("GET", "/metrics")).text.contains(expected))
        registry.unregister(sent, labels: ["a\"b"])
        #expect(try !#require(rig.request("GET", "/metrics")).text.contains("sink_sent"))
    }

    @Test("the cluster's metrics count a metric with a slot once for each node")
    func totals() throws {
        let rig = try AdminRig()
        let registry = rig.node.adminGateway.serviceMetrics
        try registry.register(ServiceMetric("shared", .gauge, slot: .third, help: "h")).add(7)
        try registry.register(ServiceMetric("local", .gauge, help: "h")).add(1)
        let reply = try #require(rig.request("GET", "/api/v1/cluster/metrics"))
        let values = try #require(try JSONReader.decode(reply.body)["total"]?["values"])
        #expect(values["shared"] == (try JSONReader.decode(Array("7".utf8))))
        #expect(values["local"] == nil)
    }

    @Test("the slots have the positions that the webhooks' metrics have in release 0.4.0")
    func slots() {
        #expect(ServiceMetric.Slot.allCases.map { MetricID($0).rawValue } == [79, 80, 81, 82])
    }

    @Test("the last metric of release 0.5.0 keeps its position, so none was inserted before it")
    func releasedPositions() {
        #expect(MetricID.storeNodes.rawValue == 118)
    }

    @Test(
        "a service cannot take the name of a built-in series",
        arguments: ["connections", "memory_bytes", "build_info", "fsync_duration_seconds_sum"])
    func builtInNames(name: String) {
        #expect(throws: ServiceMetricError.self) {
            try AdminGateway().serviceMetrics.register(ServiceMetric(name, .gauge, help: "h"))
        }
    }
}
