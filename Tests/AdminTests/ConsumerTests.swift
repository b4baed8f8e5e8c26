import Base
import NodeAPI
import Policy
import Queues
import Testing

@Suite("Consumers, their rates and their gauges")
struct ConsumerTests {
    private func consumer(
        _ kind: Consumer.Kind, _ name: String, backlog: Int?, in tenant: TenantName = .standard
    ) -> Consumer {
        var consumer = Consumer(Consumer.ID(kind, name, in: tenant))
        consumer.declaredName = name
        consumer.backlog = backlog
        consumer.progress = Consumer.Progress(100, at: .zero)
        return consumer
    }

    private func measured(until count: UInt64, ageSeconds: Int) -> Consumer {
        var session = consumer(.session, "a", backlog: 5)
        session.oldestAgeSeconds = ageSeconds
        session.measure(until: Consumer.Progress(count, at: Instant.zero + .seconds(2)))
        return session
    }

    private func samples(_ name: String, _ registry: ServiceMetricRegistry) -> [String: UInt64] {
        let found = registry.readings.first { $0.metric.name == name }?.samples ?? []
        return Dictionary(
            uniqueKeysWithValues: found.map { ($0.labels.joined(separator: "/"), $0.value) })
    }

    @Test("the limit keeps unknown and blocked consumers, and the largest sessions")
    func order() {
        var paused = consumer(.sink, "paused", backlog: 1)
        paused.blocker = ConsumerBlocker(.paused, "Paused.")
        var offline = consumer(.session, "offline", backlog: 1)
        offline.blocker = ConsumerBlocker(.offline, "Offline.")
        var list = ConsumerList([
            offline, consumer(.session, "two", backlog: 2), consumer(.session, "nine", backlog: 9),
            consumer(.sink, "large", backlog: 900), paused, consumer(.sink, "lost", backlog: nil),
        ])
        list.trim(to: 2)
        #expect(list.consumers.map(\.id.name) == ["lost", "paused", "nine", "two"])
        #expect(list.isTruncated)
    }

    @Test("only a consumer with an old message and no progress is stalled")
    func rates() {
        #expect(measured(until: 105, ageSeconds: 60).rate == 2.5)
        #expect(measured(until: 105, ageSeconds: 60).blocker == nil)
        #expect(measured(until: 100, ageSeconds: 5).blocker == nil)
        #expect(measured(until: 100, ageSeconds: 60).blocker?.code == .stalled)
    }

    @Test("a count that has started again gives no rate")
    func restartedCount() {
        let session = measured(until: 3, ageSeconds: 60)
        #expect(session.rate == nil && session.blocker == nil)
    }

    @Test("a backlog that becomes unknown loses its series, instead of falling to 0")
    func unknownGauge() {
        let registry = ServiceMetricRegistry(reservedNames: [])
        var metrics = ConsumerMetrics()
        metrics.report(groups: [consumer(.group, "g", backlog: 7)], readers: [], to: registry)
        #expect(samples("group_backlog_messages", registry) == ["default/g": 7])
        metrics.report(groups: [consumer(.group, "g", backlog: nil)], readers: [], to: registry)
        #expect(registry.readings.isEmpty)
    }

    @Test("readers share the series of their stream, and no tenant takes all series of groups")
    func boundedGauges() throws {
        let quiet = try #require(TenantName("quiet"))
        let groups = (0..<2_000).map { consumer(.group, "g\($0)", backlog: 10) }
        let readers = (0..<2_000).map { number -> Consumer in
            var id = Consumer.ID(.reader, "client-\(number)", in: .standard)
            id.stream = "s"
            var reader = Consumer(id)
            reader.backlog = number
            return reader
        }
        let registry = ServiceMetricRegistry(reservedNames: [])
        var metrics = ConsumerMetrics()
        metrics.report(
            groups: groups + [consumer(.group, "g", backlog: 1, in: quiet)], readers: readers,
            to: registry)
        let backlogs = samples("group_backlog_messages", registry)
        #expect(backlogs.count == 500 && backlogs["quiet/g"] == 1)
        #expect(samples("stream_reader_backlog_messages", registry) == ["default/s": 1_999])
    }

    @Test("a baseline gives the rise of its own connection, and the whole count of a new one")
    func baseline() {
        var baseline = TrafficBaseline(worker: WorkerIndex(0), cell: 8_192, takenAt: .zero)
        baseline.add(0, cell: 8_192, generation: 1)
        baseline.add(0x7_FFFF_FFFE, cell: 8_193, generation: 1)
        baseline.add(40, cell: 8_200, generation: 1)
        #expect(baseline.rise(to: 3, cell: 8_192, generation: 1) == 3)
        #expect(baseline.rise(to: 0x8_0000_0003, cell: 8_193, generation: 1) == 5)
        #expect(baseline.rise(to: 50, cell: 8_200, generation: 1) == 10)
        #expect(baseline.rise(to: 50, cell: 8_200, generation: 2) == 50)
    }
}
