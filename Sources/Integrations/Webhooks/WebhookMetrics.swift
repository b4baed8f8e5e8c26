import Policy

/// The metrics of a node's webhooks. Safe to use from any thread.
package struct WebhookMetrics: Sendable {
    /// The rows of Docs/Reference/METRICS.md.
    package static let all = [eventsDelivered, eventsDiscarded, eventsQueued, requestsFailed]

    private static let eventsDelivered = ServiceMetric(
        "webhook_events_delivered_total", .counter, slot: .first,
        help: "Events that a webhook accepted, counted once for each URL.")
    private static let eventsDiscarded = ServiceMetric(
        "webhook_events_discarded_total", .counter, slot: .second,
        help: "Events for a webhook that were rejected, timed out or did not fit its queue.")
    private static let eventsQueued = ServiceMetric(
        "webhook_events_queued", .gauge, slot: .third, help: "Events that wait for a webhook.")
    private static let requestsFailed = ServiceMetric(
        "webhook_requests_failed_total", .counter, slot: .fourth,
        help: "Webhook requests without a 2xx response.")

    let delivered: MetricSeries
    let discarded: MetricSeries
    let queued: MetricSeries
    let failedRequests: MetricSeries

    package init(in registry: ServiceMetricRegistry) throws(ServiceMetricError) {
        delivered = try registry.register(Self.eventsDelivered)
        discarded = try registry.register(Self.eventsDiscarded)
        queued = try registry.register(Self.eventsQueued)
        failedRequests = try registry.register(Self.requestsFailed)
    }
}
