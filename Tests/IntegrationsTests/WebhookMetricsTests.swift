import Integrations
import Policy
import Testing

@Suite("The metrics of webhooks")
struct WebhookMetricsTests {
    @Test("every documented metric is registered, in the slot that other releases expect")
    func slots() throws {
        let registry = ServiceMetricRegistry(reservedNames: [])
        _ = try WebhookMetrics(in: registry)
        #expect(registry.readings.map(\.metric) == WebhookMetrics.all)
        #expect(
            registry.slots.mapValues(\.metric.name) == [
                .first: "webhook_events_delivered_total", .second: "webhook_events_discarded_total",
                .third: "webhook_events_queued", .fourth: "webhook_requests_failed_total",
            ])
    }
}
