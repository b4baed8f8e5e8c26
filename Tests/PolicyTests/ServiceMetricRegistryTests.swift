import Policy
import Testing

@Suite("The registry of services' metrics")
struct ServiceMetricRegistryTests {
    private let registry = ServiceMetricRegistry(reservedNames: ["connections"])
    private let backlog = ServiceMetric("backlog", .gauge, labels: ["sink"], help: "Backlog.")

    private func refusal(_ metric: ServiceMetric, labels: [String] = []) -> String {
        do {
            _ = try registry.register(metric, labels: labels)
            return ""
        } catch {
            return error.description
        }
    }

    @Test("a series keeps its value if it is registered again, and loses it if it is removed")
    func series() throws {
        try registry.register(backlog, labels: ["b"]).add(5)
        try registry.register(backlog, labels: ["b"]).add(-2)
        try registry.register(backlog, labels: ["a"]).add(1)
        let samples = try #require(registry.readings.first).samples
        #expect(samples.map(\.labels) == [["a"], ["b"]])
        #expect(samples.map(\.value) == [1, 3])
        for label in ["a", "b", "unknown"] { registry.unregister(backlog, labels: [label]) }
        #expect(registry.readings.isEmpty)
        #expect(try registry.register(backlog, labels: ["b"]).value == 0)
    }

    @Test(
        "a metric that would corrupt the Prometheus text is refused",
        arguments: [
            ServiceMetric("", .gauge, help: "h"), ServiceMetric("a b", .gauge, help: "h"),
            ServiceMetric("1a", .gauge, help: "h"),
            ServiceMetric(String(repeating: "a", count: 65), .gauge, help: "h"),
            ServiceMetric("a", .counter, help: "h"), ServiceMetric("a_total", .gauge, help: "h"),
            ServiceMetric("a", .gauge, help: ""), ServiceMetric("a", .gauge, help: "h\nh"),
            ServiceMetric("a", .gauge, labels: ["x\""], help: "h"),
            ServiceMetric("a", .gauge, labels: ["x", "x"], help: "h"),
            ServiceMetric("a", .gauge, labels: (0...8).map { "x\($0)" }, help: "h"),
            ServiceMetric("a", .gauge, labels: ["x"], slot: .first, help: "h"),
        ])
    func invalid(metric: ServiceMetric) {
        #expect(refusal(metric, labels: metric.labels).hasPrefix("cannot register the metric"))
        #expect(registry.readings.isEmpty)
    }

    @Test("a name and a slot belong to one metric")
    func conflicts() throws {
        let first = ServiceMetric("a", .gauge, slot: .second, help: "h")
        try registry.register(first).add(4)
        #expect(refusal(ServiceMetric("connections", .gauge, help: "h")).contains("built-in"))
        #expect(refusal(ServiceMetric("a", .gauge, help: "other")).contains("has this name"))
        #expect(
            refusal(ServiceMetric("b", .gauge, slot: .second, help: "h"))
                == "cannot register the metric 'b': a has this slot")
        #expect(registry.readings.map(\.metric) == [first])
        #expect(registry.slots.mapValues(\.value) == [.second: 4])
    }

    @Test("label values must match the labels, and have a limited length")
    func labelValues() {
        let longest = String(repeating: "x", count: ServiceMetricRegistry.labelValueBytesMax)
        #expect(refusal(backlog).contains("label values"))
        #expect(refusal(backlog, labels: [longest + "x"]).contains("longer"))
        #expect(refusal(backlog, labels: [longest]).isEmpty)
    }

    @Test("the number of metrics is limited")
    func metricLimit() throws {
        for number in 0..<ServiceMetricRegistry.metricsMax {
            _ = try registry.register(ServiceMetric("m\(number)", .gauge, help: "h"))
        }
        #expect(refusal(backlog, labels: ["a"]).hasSuffix("metrics"))
        registry.unregister(ServiceMetric("m0", .gauge, help: "h"))
        #expect(refusal(backlog, labels: ["a"]).isEmpty)
    }

    @Test("the number of series is limited, and a removed series makes room")
    func seriesLimit() throws {
        for number in 0..<ServiceMetricRegistry.seriesMax {
            _ = try registry.register(backlog, labels: ["\(number)"])
        }
        #expect(refusal(backlog, labels: ["new"]).hasSuffix("series"))
        #expect(refusal(backlog, labels: ["0"]).isEmpty)
        registry.unregister(backlog, labels: ["0"])
        #expect(refusal(backlog, labels: ["new"]).isEmpty)
    }
}
