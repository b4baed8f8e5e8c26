import PerfReport

/// A condition on the results of a scenario, such as `backend.latency.p99 < 200ms`.
package struct Threshold: Sendable {
    /// What is compared.
    package enum Metric: Equatable, Sendable {
        case count(GroupTally.Count)
        /// In microseconds, at a percentile.
        case latency(Double), acknowledgement(Double)
        /// The broker's peak, in bytes.
        case memory
    }

    /// The raw value is the operator.
    package enum Comparison: String, CaseIterable, Sendable {
        case atMost = "<=", atLeast = ">=", equal = "==", below = "<", above = ">"
    }

    /// These counts must be 0 in each group for which no threshold names them.
    private static let faults: KeyValuePairs<GroupTally.Count, String> = [
        .lost: "acknowledged and lost", .violations: "out of order, repeated, misrouted or corrupt",
        .unacknowledged: "never acknowledged", .refusedLogins: "logins refused",
        .refusedFilters: "filters refused", .lostSessions: "sessions lost",
        .absent: "not connected at the end",
    ]

    private let text: String
    /// Nil for all groups together.
    private let group: Int?
    private let metric: Metric
    private let comparison: Comparison
    private let limit: Double

    package init(
        _ text: String, group: Int?, _ metric: Metric, _ comparison: Comparison, _ limit: Double
    ) {
        (self.text, self.group, self.metric) = (text, group, metric)
        (self.comparison, self.limit) = (comparison, limit)
    }

    /// The scenario's own thresholds, and the implied ones that have failed.
    static func check(_ scenario: Scenario, _ tallies: [GroupTally], peakMemory: Int?) -> [RunCheck]
    {
        let total = tallies.reduce(into: GroupTally()) { $0.add($1) }
        var checks = scenario.thresholds.map {
            $0.check($0.group.map { tallies[$0] } ?? total, peakMemory)
        }
        for (group, tally) in tallies.enumerated() {
            let name = scenario.groups[group].name
            func isImplied(_ count: GroupTally.Count) -> Bool {
                !scenario.thresholds.contains {
                    $0.metric == .count(count) && $0.group ?? group == group
                }
            }
            for (count, words) in faults where tally[count] > 0 && isImplied(count) {
                let found = "\(tally[count]) \(words)"
                checks.append(RunCheck("\(name).\(count) == 0", found: found, passed: false))
            }
            if tally.hasWaited, !tally.hasDeliveries, isImplied(.received) {
                let found = "none of the messages that were published for it"
                checks.append(RunCheck("\(name).received > 0", found: found, passed: false))
            }
        }
        return checks
    }

    private func check(_ tally: GroupTally, _ peakMemory: Int?) -> RunCheck {
        func time(_ histogram: LatencyHistogram, _ percentile: Double) -> (Double, String)? {
            let value = histogram.value(at: percentile)
            return histogram.count == 0 ? nil : (value, String(value / 1_000, decimals: 1) + " ms")
        }
        let found: (Double, String)? =
            switch metric {
            case .count(let count): (Double(tally[count]), "\(tally[count])")
            case .latency(let percentile): time(tally.latency, percentile)
            case .acknowledgement(let percentile): time(tally.acknowledgement, percentile)
            case .memory: peakMemory.map { (Double($0), "\($0 >> 20) MiB") }
            }
        guard let (value, shown) = found else {
            return RunCheck(text, found: "not measured", passed: false)
        }
        let passed =
            switch comparison {
            case .atMost: value <= limit
            case .atLeast: value >= limit
            case .equal: value == limit
            case .below: value < limit
            case .above: value > limit
            }
        return RunCheck(text, found: shown, passed: passed)
    }
}
