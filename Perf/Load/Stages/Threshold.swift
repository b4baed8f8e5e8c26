import PerfReport

/// A condition on the results of a scenario, such as `backend.latency.p99 < 200ms during steady`.
package struct Threshold: Sendable, Codable {
    /// What is compared.
    package enum Metric: Equatable, Sendable, Codable {
        case count(GroupTally.Count, Unit)
        /// In microseconds.
        case time(GroupTally.Time, percentile: Double)
        /// The broker's peak, in bytes.
        case memory
    }

    /// How a count is expressed.
    package enum Unit: Sendable, Codable {
        case total, perSecond, percent
    }

    /// The raw value is the operator.
    package enum Comparison: String, CaseIterable, Sendable, Codable {
        case atMost = "<=", atLeast = ">=", equal = "==", below = "<", above = ">"
    }

    /// These counts must be 0 in each group and stage for which no threshold names them.
    private static let faults: KeyValuePairs<GroupTally.Count, String> = [
        .lost: "acknowledged and lost", .violations: "out of order, repeated, misrouted or corrupt",
        .unacknowledged: "never acknowledged", .refusedLogins: "logins refused",
        .refusedFilters: "filters refused", .lostSessions: "sessions lost",
        .absent: "not connected at the end",
    ]

    private let text: String
    /// Nil for all groups together.
    let group: Int?
    /// The name of one or more stages; nil for the whole run.
    private let stage: String?
    let metric: Metric
    private let comparison: Comparison
    private let limit: Double

    package init(
        _ text: String, group: Int?, stage: String? = nil, _ metric: Metric,
        _ comparison: Comparison, _ limit: Double
    ) {
        (self.text, self.group, self.stage) = (text, group, stage)
        (self.metric, self.comparison, self.limit) = (metric, comparison, limit)
    }

    /// Whether it is about this count in a group. `owner` is the group's `ClientGroup.owner`.
    func names(_ count: GroupTally.Count, of group: Int, owner: Int?) -> Bool {
        guard case .count(count, _) = metric else { return false }
        return self.group == nil || self.group == group || self.group == owner
    }

    /// Scales a lower bound on a number or a rate of messages. Other thresholds stay as they are.
    func scalingMinimumOfMessages(by scale: Double) -> Threshold {
        guard case .count(let count, let unit) = metric, unit != .percent, limit > 0,
            [.sent, .acknowledged, .received].contains(count),
            comparison == .above || comparison == .atLeast
        else { return self }
        return Threshold(
            "\(text) (scaled to \(NumberText.number(limit * scale)))", group: group, stage: stage,
            metric, comparison, limit * scale)
    }

    package func holds(_ value: Double) -> Bool {
        switch comparison {
        case .atMost: value <= limit
        case .atLeast: value >= limit
        case .equal: value == limit
        case .below: value < limit
        case .above: value > limit
        }
    }

    /// Whether it can still hold once its count has reached this value in the whole run.
    func tolerates(_ count: Int) -> Bool {
        guard stage == nil, case .count(_, .total) = metric else { return true }
        return holds(Double(count)) || Double(count) < limit || comparison == .above
    }

    /// Whether it fails, and the generator's own lateness has taken half of its limit.
    func failsByLateness(_ results: ScenarioResults) -> Bool {
        guard case .time(let time, let percentile) = metric, time != .connack,
            !check(results).passed
        else { return false }
        let lateness = results.tally(of: nil, during: stage).lateness
        return lateness.count > 0 && lateness.value(at: percentile) >= limit / 2
    }

    /// The scenario's own thresholds, and the implied ones that have failed.
    static func check(
        _ thresholds: [Threshold], _ results: ScenarioResults
    ) -> [(check: RunCheck, stage: String?)] {
        thresholds.map { ($0.check(results), $0.stage) }
            + results.groups.indices.flatMap { implied(thresholds, results, $0) }.map { ($0, nil) }
    }

    private static func implied(
        _ thresholds: [Threshold], _ results: ScenarioResults, _ group: Int
    ) -> [RunCheck] {
        let (name, tally) = (results.names[group], results.groups[group])
        func naming(_ count: GroupTally.Count) -> [Threshold] {
            thresholds.filter { $0.names(count, of: group, owner: results.owner(of: group)) }
        }
        /// The part of a count that the scenario's own thresholds judge.
        func judged(_ count: GroupTally.Count) -> Int {
            let stages = Set(naming(count).map(\.stage))
            if stages.contains(nil) { return tally[count] }
            return stages.flatMap(results.stages).reduce(0) { $0 + $1.groups[group][count] }
        }
        var checks: [RunCheck] = []
        for (count, words) in faults where tally[count] > 0 {
            // A refused publish is also unacknowledged.
            let rest =
                tally[count] - judged(count) - (count == .unacknowledged ? judged(.refused) : 0)
            guard rest > 0 else { continue }
            checks.append(
                RunCheck("\(name).\(count) == 0", found: "\(rest) \(words)", passed: false))
        }
        if tally.hasWaited, !tally.hasDeliveries, naming(.received).isEmpty {
            let found = "none of the messages that were published for it"
            checks.append(RunCheck("\(name).received > 0", found: found, passed: false))
        }
        return checks
    }

    private func check(_ results: ScenarioResults) -> RunCheck {
        guard let (value, shown) = measure(results) else {
            return RunCheck(text, found: "not measured", passed: false)
        }
        var check = RunCheck(text, found: shown, passed: holds(value))
        if case .time = metric { (check.microseconds, check.limitMicroseconds) = (value, limit) }
        return check
    }

    private func measure(_ results: ScenarioResults) -> (value: Double, shown: String)? {
        guard results.stages(named: stage).contains(where: { $0.startSeconds != nil }) else {
            return nil
        }
        let tally = results.tally(of: group, during: stage)
        switch metric {
        case .count(let count, .total):
            return (Double(tally[count]), "\(tally[count])")
        case .count(let count, .perSecond):
            let seconds = results.seconds(during: stage)
            let rate = Double(tally[count]) / seconds
            return seconds > 0 ? (rate, NumberText.rate(rate)) : nil
        case .count(let count, .percent):
            let whole = count.whole.reduce(0) { $0 + tally[$1] }
            let percent = 100 * Double(tally[count]) / Double(whole)
            let shown = "\(NumberText.number(percent)) % (\(tally[count]) of \(whole))"
            return whole > 0 ? (percent, shown) : nil
        case .time(let time, let percentile):
            let value = tally[time].value(at: percentile)
            return tally[time].count > 0 ? (value, String(value / 1_000, decimals: 1) + " ms") : nil
        case .memory:
            return results.peakMemory.map { (Double($0), "\($0 >> 20) MiB") }
        }
    }
}
