import APIModel
import Base
import Policy

/// The metrics of one sink or source in one interval, of a node or summed over nodes.
///
/// ```
///   journal entry:  for each that is not idle, the hash of its role and name, and then its values
/// ```
/// Rates are in thousandths per second.
struct SinkSample {
    /// By the hash. It holds counts, not rates.
    typealias Table = [UInt64: SinkSample]

    private static let outcomes = ["delivered", "retried", "deadLettered"]
    /// In the order of `outcomes`, and then the backlog.
    private var values: [UInt64] = [0, 0, 0, 0]

    static func key(role: String, name: String) -> UInt64 {
        BucketHash.hash(Array("\(role)/\(name)".utf8))
    }

    /// The labels of a series are the tenant, role, name and outcome.
    static func table(_ readings: [ServiceMetricRegistry.Reading]) -> Table {
        var table = Table()
        for reading in readings
        where ["sink_messages_total", "sink_backlog_messages"].contains(reading.metric.name) {
            for (labels, value) in reading.samples where value > 0 {
                guard
                    let index = labels.count > 3
                        ? outcomes.firstIndex(of: labels[3]) : outcomes.count
                else { continue }
                table[key(role: labels[1], name: labels[2]), default: SinkSample()].values[index] =
                    value
            }
        }
        return table
    }

    static func entry(from before: Table, to after: Table, seconds: Double, at time: UInt64)
        -> JournalEntry
    {
        let numbers = after.flatMap { key, sample -> [UInt64] in
            var values = sample.values
            for index in outcomes.indices {
                values[index] = MetricsSample.rate(
                    before[key]?.values[index] ?? 0, values[index], seconds: seconds)
            }
            return values.contains { $0 > 0 } ? [key] + values : []
        }
        return JournalEntry(time: time, numbers: numbers)
    }

    mutating func add(_ entry: JournalEntry, key: UInt64) {
        for start in stride(from: 0, to: entry.numbers.count, by: values.count + 1)
        where entry.numbers[start] == key {
            for index in values.indices { values[index] &+= entry[number: start + 1 + index] }
        }
    }

    func body(at time: UInt64) -> ConnectorSampleBody {
        let rates = zip(Self.outcomes, values).map { ($0, Double($1) / 1_000) }
        return ConnectorSampleBody(
            time: time, rates: Dictionary(rates) { $1 },
            gauges: ["backlog": values[Self.outcomes.count]])
    }
}
