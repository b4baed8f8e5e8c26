import Policy

/// The metrics of the login method `postgres`. Safe to use from any thread.
package struct DatabaseMetrics: Sendable {
    /// The rows of Docs/Reference/METRICS.md.
    package static let all = [queries, queriesFailed, queriesRunning]

    private static let queries = ServiceMetric(
        "postgres_login_queries_total", .counter,
        help: "Logins for which the node queried PostgreSQL, or tried to.")
    private static let queriesFailed = ServiceMetric(
        "postgres_login_queries_failed_total", .counter,
        help: "Login queries that failed, timed out or returned an unusable result.")
    private static let queriesRunning = ServiceMetric(
        "postgres_login_queries_running", .gauge, help: "Login queries that wait for PostgreSQL.")

    let started: MetricSeries
    let failed: MetricSeries
    let running: MetricSeries

    package init(in registry: ServiceMetricRegistry) throws(ServiceMetricError) {
        started = try registry.register(Self.queries)
        failed = try registry.register(Self.queriesFailed)
        running = try registry.register(Self.queriesRunning)
    }
}
