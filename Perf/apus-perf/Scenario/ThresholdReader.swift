import NodeSetup
import PerfLoad
import PerfReport
import Policy

/// Reads one threshold of a scenario file: `[GROUP.]METRIC OPERATOR LIMIT [during STAGE]`.
struct ThresholdReader {
    /// It has its groups and stages.
    let scenario: Scenario
    /// Whether the broker's processes are known.
    let hasProcess: Bool
    let value: OptionValue

    /// A kind of message cannot have such a name, because `GROUP.NAME` would be ambiguous.
    static func isMetric(_ name: String) -> Bool {
        name == "memory" || GroupTally.Count(rawValue: name) != nil
            || GroupTally.Time(rawValue: name) != nil
    }

    func threshold() throws -> Threshold {
        let text = try ScenarioFields.text(value)
        let divider = text.firstRange(of: " during ")
        let stage = try divider.map { try self.stage(text[$0.upperBound...]) }
        let compact = text[..<(divider?.lowerBound ?? text.endIndex)].filter { !$0.isWhitespace }
        guard
            let comparison = Threshold.Comparison.allCases.first(where: {
                compact.contains($0.rawValue)
            }),
            let sign = compact.firstRange(of: comparison.rawValue)
        else { throw error("write a threshold like latency.p99 < 200ms") }
        let (group, name) = try subject(compact[..<sign.lowerBound])
        guard let plain = Self.metric(name) else {
            let counts = GroupTally.Count.allCases.map(\.rawValue).joined(separator: ", ")
            throw error(
                "unknown metric '\(name)'; use latency.p99, ack.max, connack.p50, memory, \(counts)"
            )
        }
        let (metric, limit) = try limit(compact[sign.upperBound...], of: plain, name: name)
        try check(metric, name: name, group: group, isByStage: stage != nil)
        return Threshold(text, group: group, stage: stage, metric, comparison, limit)
    }

    private func error(_ problem: String) -> OptionError { OptionError(value.mark, problem) }

    private func stage(_ text: Substring) throws -> String {
        let name = String(text.drop(while: \.isWhitespace))
        var names: [String] = []
        for own in scenario.stages.map(\.name) + [RunStage.drain] where !names.contains(own) {
            names.append(own)
        }
        guard names.contains(name) else {
            let known = names.map { "'\($0)'" }.joined(separator: ", ")
            throw error("unknown stage '\(name)'; give a stage this name, or use \(known)")
        }
        return name
    }

    /// Splits `GROUP.METRIC` or `GROUP.KIND.METRIC`.
    private func subject(_ text: Substring) throws -> (group: Int?, metric: Substring) {
        guard Self.metric(text) == nil, let dot = text.firstIndex(of: ".") else {
            return (nil, text)
        }
        // A kind of message follows its group, and has the longer name.
        if let group = scenario.groups.lastIndex(where: { text.hasPrefix($0.name + ".") }) {
            return (group, text.dropFirst(scenario.groups[group].name.count + 1))
        }
        guard GroupTally.Time(rawValue: String(text[..<dot])) == nil else { return (nil, text) }
        let known = scenario.groups.map(\.name).joined(separator: ", ")
        throw error("unknown group '\(text[..<dot])'; use \(known)")
    }

    private static func metric(_ name: Substring) -> Threshold.Metric? {
        if let count = GroupTally.Count(rawValue: String(name)) { return .count(count, .total) }
        let parts = name.split(separator: ".", maxSplits: 1)
        guard parts.count == 2 else { return name == "memory" ? .memory : nil }
        guard
            let percentile = parts[1] == "max"
                ? 100 : parts[1].first == "p" ? Double(parts[1].dropFirst()) : nil,
            (0...100).contains(percentile)
        else { return nil }
        return GroupTally.Time(rawValue: String(parts[0])).map { .time($0, percentile: percentile) }
    }

    /// The limit's unit turns a count into a rate or a percentage.
    private func limit(
        _ given: Substring, of metric: Threshold.Metric, name: Substring
    ) throws -> (Threshold.Metric, Double) {
        func needs(_ example: String) -> OptionError {
            error("\(name) needs a limit such as \(example)")
        }
        switch metric {
        case .memory:
            guard let bytes = Units.bytes(String(given)) else { throw needs("512MiB") }
            return (metric, Double(bytes))
        case .time:
            guard Double(given) == nil, let time = Units.duration(String(given)) else {
                throw needs("200ms")
            }
            return (metric, time / .microseconds(1))
        case .count(let count, _):
            if let total = Int(given) { return (metric, Double(total)) }
            if given.hasSuffix("/s"), let rate = Double(given.dropLast(2)),
                (0...1e12).contains(rate)
            {
                return (.count(count, .perSecond), rate)
            }
            guard !count.whole.isEmpty else { throw needs("100 or 100/s") }
            guard given.hasSuffix("%"), let percent = Double(given.dropLast()),
                (0...100).contains(percent)
            else { throw needs("100, 100/s or 0.5%") }
            return (.count(count, .percent), percent)
        }
    }

    /// Refuses what is never measured, because such a count would always be 0.
    private func check(
        _ metric: Threshold.Metric, name: Substring, group: Int?, isByStage: Bool
    ) throws {
        let wholeRun = error("\(name) is known only for the whole run; remove 'during'")
        let isOfKinds: Bool
        switch metric {
        case .memory:
            guard hasProcess else { throw error("memory needs --pid or pidFile") }
            guard !isByStage else { throw wholeRun }
            isOfKinds = false
        case .time(let time, _): isOfKinds = time != .connack
        case .count(let count, let unit):
            guard !isByStage || count.isByStage else { throw wholeRun }
            let needsLedger = unit == .percent && !count.whole.allSatisfy(\.isByStage)
            guard !isByStage || !needsLedger else {
                throw error("\(name) has a percentage only for the whole run; use a rate")
            }
            isOfKinds =
                [.sent, .acknowledged, .refused, .unacknowledged].contains(count)
                || count == .received && !needsLedger
        }
        guard let group, scenario.groups[group].owner != nil, !isOfKinds else { return }
        throw error("a kind of message has no such result; name a group for \(name)")
    }
}
