import Base

/// The metrics that the services of one node have registered.
///
/// Shared by all threads. Registering and reading take a lock; counting does not. Bounded by
/// `metricsMax` and `seriesMax`. A name belongs to one metric, and so does a slot.
package final class ServiceMetricRegistry: Sendable {
    package static let metricsMax = 256
    /// The limit for the series of all metrics together.
    package static let seriesMax = 8_192
    package static let labelValueBytesMax = 256

    /// A metric with the current value of each of its series.
    package struct Reading: Sendable {
        package let metric: ServiceMetric
        /// Sorted by the label values.
        package let samples: [(labels: [String], value: UInt64)]
    }

    private struct Entry {
        let metric: ServiceMetric
        /// By label values. Never empty.
        var series: [[String]: MetricSeries] = [:]
    }

    private struct Table {
        /// In the order of registration.
        var entries: [Entry] = []
        var seriesCount = 0
    }

    private let reservedNames: Set<String>
    private let table = Guarded(Table())

    /// `reservedNames` are the names of the node's other metrics.
    package init(reservedNames: Set<String>) { self.reservedNames = reservedNames }

    /// Returns the series of `metric` with the given label values. A new series starts at zero.
    package func register(
        _ metric: ServiceMetric, labels: [String] = []
    ) throws(ServiceMetricError) -> MetricSeries {
        if let problem = metric.problem ?? problem(metric, labels) {
            throw ServiceMetricError(metric, problem)
        }
        return try table.withLock { table -> Result<MetricSeries, ServiceMetricError> in
            let index = table.entries.firstIndex { $0.metric == metric }
            if let index, let known = table.entries[index].series[labels] { return .success(known) }
            if let problem = Self.obstacle(to: metric, isNew: index == nil, in: table) {
                return .failure(ServiceMetricError(metric, problem))
            }
            if index == nil { table.entries.append(Entry(metric: metric)) }
            let series = MetricSeries()
            table.entries[index ?? table.entries.count - 1].series[labels] = series
            table.seriesCount += 1
            return .success(series)
        }.get()
    }

    /// Removes a series whose subject no longer exists. A metric is removed with its last series.
    package func unregister(_ metric: ServiceMetric, labels: [String] = []) {
        table.withLock { table in
            guard let index = table.entries.firstIndex(where: { $0.metric == metric }),
                table.entries[index].series.removeValue(forKey: labels) != nil
            else { return }
            table.seriesCount -= 1
            if table.entries[index].series.isEmpty { table.entries.remove(at: index) }
        }
    }

    /// All metrics, in the order of their registration.
    package var readings: [Reading] {
        table.withLock { $0.entries }.map { entry in
            let sorted = entry.series.sorted { $0.key.lexicographicallyPrecedes($1.key) }
            return Reading(metric: entry.metric, samples: sorted.map { ($0.key, $0.value.value) })
        }
    }

    /// The metrics that have a slot, with their current values.
    package var slots: [ServiceMetric.Slot: (metric: ServiceMetric, value: UInt64)] {
        table.withLock { table in
            table.entries.reduce(into: [:]) { slots, entry in
                guard let slot = entry.metric.slot, let series = entry.series[[]] else { return }
                slots[slot] = (entry.metric, series.value)
            }
        }
    }

    private func problem(_ metric: ServiceMetric, _ labels: [String]) -> String? {
        if reservedNames.contains(metric.name) { return "a built-in metric has this name" }
        guard labels.count == metric.labels.count else {
            return "it needs \(metric.labels.count) label values, not \(labels.count)"
        }
        let fits = labels.allSatisfy { $0.utf8.count <= Self.labelValueBytesMax }
        return fits ? nil : "a label value is longer than \(Self.labelValueBytesMax) bytes"
    }

    /// Why the table cannot take another series of `metric`, or nil if it can.
    private static func obstacle(to metric: ServiceMetric, isNew: Bool, in table: Table) -> String?
    {
        guard table.seriesCount < seriesMax else { return "services have \(seriesMax) series" }
        guard isNew else { return nil }
        guard table.entries.count < metricsMax else { return "services have \(metricsMax) metrics" }
        for other in table.entries.map(\.metric) {
            if other.name == metric.name { return "another metric has this name" }
            if other.slot != nil, other.slot == metric.slot { return "\(other.name) has this slot" }
        }
        return nil
    }
}
