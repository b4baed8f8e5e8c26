import Glibc

/// The counts of one generator of a fleet, or their sum.
package struct FleetCounts: Codable, Sendable {
    /// What is counted.
    package enum Counter: Int, CaseIterable {
        /// Clients that are connected and subscribed now, and those of them on the last front node.
        case ready, readyOnLastNode
        /// Connections that ended after their client was ready, and sessions that were not resumed.
        case connectionsLost, sessionsLost
        /// Lost connections that a late CONNECT of the same client, which had timed out, took over.
        case takenOver
        case published, acknowledged, received, duplicates
        /// Publishes that were refused, or whose connection ended before the PUBACK.
        case unconfirmed
        /// Acknowledged messages that their subscriber is still owed.
        case owedToPersistent, owedToClean
        /// Generators that have stopped publishing.
        case settling
    }

    private static let bucketsPerDoubling = 8.0

    private var values = [Int](repeating: 0, count: Counter.allCases.count)
    /// The number of deliveries, by the logarithm of their latency in microseconds.
    private var latencies = [Int](repeating: 0, count: 240)
    /// Failed attempts to connect or publish, by reason.
    var failures: [String: Int] = [:]

    package internal(set) subscript(counter: Counter) -> Int {
        get { values[counter.rawValue] }
        set { values[counter.rawValue] = newValue }
    }

    /// Publishes and deliveries that have no outcome yet.
    var outstanding: Int {
        self[.published] - self[.acknowledged] - self[.unconfirmed] + self[.owedToPersistent]
            + self[.owedToClean]
    }

    mutating func recordLatency(nanoseconds: UInt64) {
        let bucket = log2(Double(nanoseconds / 1_000 + 1)) * Self.bucketsPerDoubling
        latencies[min(Int(bucket), latencies.count - 1)] += 1
    }

    /// The latency below which this fraction of the deliveries is. It is up to 9 % too high.
    func milliseconds(at fraction: Double) -> Double {
        var left = Double(latencies.reduce(0, +)) * fraction
        for (bucket, count) in latencies.enumerated() {
            left -= Double(count)
            if left <= 0 { return exp2(Double(bucket + 1) / Self.bucketsPerDoubling) / 1_000 }
        }
        return 0
    }

    func adding(_ other: FleetCounts, times factor: Int = 1) -> FleetCounts {
        var sum = self
        for index in values.indices { sum.values[index] += factor * other.values[index] }
        for index in latencies.indices { sum.latencies[index] += factor * other.latencies[index] }
        for (reason, count) in other.failures { sum.failures[reason, default: 0] += factor * count }
        return sum
    }
}
