import APIModel
import Admin
import Base
import KV
import NodeAPI
import Policy

/// The main metrics of one interval, of a node or summed over nodes.
///
/// ```
///   journal entry:  pairs of numbers, (part << 16 | ID << 8 | bucket) and a value other than 0
/// ```
/// Rates are in thousandths per second, so that every value of two nodes can be added.
struct MetricsSample {
    /// Avoids a division by zero if two samples have the same time.
    private static let secondsMin = 0.001
    /// Keeps a rate within `UInt64`, with room to add those of other nodes.
    private static let rateMax = 1e17

    private enum Part: UInt64 {
        case gauge = 1, rate, drops, latency, sinks

        func key(_ id: UInt8, bucket: Int = 0) -> UInt64 {
            rawValue << 16 | UInt64(id) << 8 | UInt64(bucket)
        }
    }

    private static let gauges = named([
        .sessionsLive, .connectionsOpen, .subscriptions, .memoryUsed, .diskFree, .nodes,
        .memoryBuffered, .memoryBufferBudget,
    ])
    private static let counters = named([
        .publishesIn, .publishesOut, .bytesIn, .bytesOut, .connectionsAccepted,
    ])
    /// Every node counts all members, so this value is not summed.
    private static let membersKey = Part.gauge.key(MetricID.nodes.rawValue)

    private var values: [UInt64: UInt64] = [:]

    init() {}

    init(from before: NodeMetrics, to after: NodeMetrics, seconds: Double) {
        func rate(_ old: UInt64, _ new: UInt64) -> UInt64 { Self.rate(old, new, seconds: seconds) }
        for (id, _) in Self.gauges { values[Part.gauge.key(id.rawValue)] = after[id] }
        for (id, _) in Self.counters {
            values[Part.rate.key(id.rawValue)] = rate(before[id], after[id])
        }
        let earlier = before.drops
        for (reason, count) in after.drops {
            values[Part.drops.key(reason)] = rate(earlier[reason] ?? 0, count)
        }
        for id in LatencyID.allCases {
            let pairs = zip(before[latency: id].buckets, after[latency: id].buckets)
            for (bucket, (old, new)) in pairs.enumerated() where new > old {
                values[Part.latency.key(id.rawValue, bucket: bucket)] = new - old
            }
        }
    }

    static func rate(_ old: UInt64, _ new: UInt64, seconds: Double) -> UInt64 {
        UInt64(min(Double(new - min(old, new)) * 1_000 / max(seconds, secondsMin), rateMax))
    }

    /// Adds the sums over all sinks. `delivered` keeps their count from one call to the next.
    mutating func addSinks(
        _ readings: [ServiceMetricRegistry.Reading], delivered: inout UInt64, seconds: Double
    ) {
        func sum(_ name: String, where isWanted: ([String]) -> Bool) -> UInt64 {
            readings.first { $0.metric.name == name }?.samples.reduce(0) {
                $0 + (isWanted($1.labels) ? $1.value : 0)
            } ?? 0
        }
        let total = sum("sink_messages_total") { $0[1] == "sink" && $0[3] == "delivered" }
        values[Part.sinks.key(0)] = Self.rate(
            exchange(&delivered, with: total), total, seconds: seconds)
        values[Part.sinks.key(1)] = total
        values[Part.sinks.key(2)] =
            sum("sink_queues") { _ in true } + sum("group_letter_queues") { _ in true }
    }

    private static func named(_ ids: [MetricID]) -> [(id: MetricID, name: String)] {
        MetricTable.rows.filter { ids.contains($0.metric) }.map { ($0.metric, $0.family.name) }
    }

    func entry(at time: UInt64) -> JournalEntry {
        JournalEntry(time: time, numbers: values.flatMap { $1 == 0 ? [] : [$0, $1] })
    }

    mutating func add(_ entry: JournalEntry) {
        for index in stride(from: 1, to: entry.numbers.count, by: 2) {
            let (key, value) = (entry.numbers[index - 1], entry.numbers[index])
            let known = values[key] ?? 0
            values[key] = key == Self.membersKey ? max(known, value) : known &+ value
        }
    }

    /// The size of the cluster at the time.
    var members: Int { Int(clamping: values[Self.membersKey] ?? 0) }

    /// In seconds, or nil without an observation. Interpolates inside the bucket.
    func quantile(_ fraction: Double, of id: LatencyID) -> Double? {
        let counts = (0..<LatencyHistogram.bucketCount).map {
            Double(values[Part.latency.key(id.rawValue, bucket: $0)] ?? 0)
        }
        var (rank, lower) = (fraction * counts.reduce(0, +), 0.0)
        guard rank > 0 else { return nil }
        for (count, upper) in zip(counts, LatencyHistogram.bounds) {
            if rank <= count { return lower + (upper - lower) * rank / count }
            (rank, lower) = (rank - count, upper)
        }
        return lower
    }

    func body(at time: UInt64) -> MetricsSampleBody {
        func rate(_ value: UInt64?) -> Double { Double(value ?? 0) / 1_000 }
        func rounded(_ seconds: Double) -> Double { (seconds * 1e6).rounded() / 1e6 }
        let sinks = MetricsSampleBody.Sinks(
            rate: rate(values[Part.sinks.key(0)]), delivered: values[Part.sinks.key(1)] ?? 0,
            queues: values[Part.sinks.key(2)] ?? 0)
        var body = MetricsSampleBody(time: time, sinks: sinks)
        for (id, name) in Self.gauges {
            body.gauges[name] = values[Part.gauge.key(id.rawValue)] ?? 0
        }
        for (id, name) in Self.counters {
            body.rates[name] = rate(values[Part.rate.key(id.rawValue)])
        }
        for reason in DropReason.allCases {
            body.drops[reason.name] = values[Part.drops.key(reason.rawValue)].map(rate)
        }
        for id in LatencyID.allCases {
            body.p50["\(id)"] = quantile(0.5, of: id).map(rounded)
            body.p99["\(id)"] = quantile(0.99, of: id).map(rounded)
        }
        return body
    }

}
