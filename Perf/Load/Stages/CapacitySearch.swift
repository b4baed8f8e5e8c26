import PerfReport

/// Scales the rates of a scenario until a threshold fails. It is pure: `next` returns the scenario
/// to run, and `judge` takes its results.
///
/// A scenario's rate is its peak: the most messages per second that its groups offer together.
package struct CapacitySearch {
    /// If a scenario still fails at this share of its rates, the load is not the reason.
    private static let scaleMin = 1.0 / 32
    /// Without a threshold on a time, this share of the publishes may be left for the drain.
    private static let backlogPercentMax = 5

    private let scenario: Scenario
    private var search: RateSearch
    private var trials: [RunCapacity.Trial] = []
    /// Set if the search has ended for another reason than the rate.
    private var isAborted = false

    package init(_ scenario: Scenario, rateMax: Double, attempts: Int) throws(ScenarioError) {
        let peak = scenario.peakRate
        guard peak > 0 else {
            throw ScenarioError("--capacity scales rates, but no stage has a rate or a ramp")
        }
        self.scenario = scenario
        search = RateSearch(
            start: peak, rateMin: min(peak, rateMax) * Self.scaleMin, rateMax: rateMax,
            attempts: attempts)
    }

    /// Nil when the search is over.
    package var next: (rate: Double, scale: Double, scenario: Scenario)? {
        guard !isAborted, let rate = search.next else { return nil }
        let scale = rate / scenario.peakRate
        return (rate, scale, scenario.scaled(by: scale))
    }

    /// Adds the checks that a search implies to the results of `next`. The last run also gets the
    /// verdict.
    package mutating func judge(_ end: inout RunEnd, isInterrupted: Bool = false) {
        guard let (rate, scale, _) = next else { return }
        let implied = impliedFailures(end)
        let loads = (end.stages ?? []).filter { $0.total("sent") > 0 }.map(\.generatorLoad)
        if !implied.isEmpty, loads.contains(where: { $0 >= GeneratorLoad.saturated }) {
            end.isGeneratorBound = true
        }
        let checks = (end.checks ?? []) + implied
        end.checks = checks
        let trial = RunCapacity.Trial(
            perSecond: rate, scale: scale, checks: checks, p99: end.latency?.value(at: 99),
            isGeneratorBound: end.isGeneratorBound == true)
        if !isInterrupted {
            trials.append(trial)
            search.note(rate, holds: trial.hasHeld, isGeneratorBound: trial.isGeneratorBound)
        }
        // An overloaded broker may refuse publishes. Before any rate has held, that is a mistake in
        // the setup unless the broker has accepted some.
        let hasAccepted = (end.groups ?? []).contains { $0.counts["acknowledged"] ?? 0 > 0 }
        isAborted =
            isInterrupted || end.endedEarly != nil && search.highestHeld == nil && !hasAccepted
        if next == nil { end.capacity = verdict }
    }

    private var verdict: RunCapacity {
        let limit: RunCapacity.Limit =
            if isAborted {
                .unknown
            } else if search.lowestFailed == nil {
                .maximum
            } else {
                search.isGeneratorBound ? .generator : .broker
            }
        return RunCapacity(
            limit: limit, held: search.highestHeld, failed: search.lowestFailed, trials: trials)
    }

    /// A broker must not pass by dropping QoS 0 messages, or by slowing the publishers down.
    private func impliedFailures(_ end: RunEnd) -> [RunCheck] {
        var checks: [RunCheck] = []
        for (index, group) in (end.groups ?? []).enumerated() {
            guard let dropped = group.counts["dropped"], dropped > 0,
                !scenario.thresholds.contains(where: { $0.names(.dropped, of: index, owner: nil) })
            else { continue }
            checks.append(
                RunCheck("\(group.name).dropped == 0", found: "\(dropped) at QoS 0", passed: false))
        }
        let limitsTime = scenario.thresholds.contains {
            if case .time(let time, _) = $0.metric { time != .connack } else { false }
        }
        guard !limitsTime, let drain = end.stages?.last else { return checks }
        let late = max(drain.total("sent"), drain.total("acknowledged"))
        if late * 100 > end.sent * Self.backlogPercentMax {
            let found = "\(late) of \(end.sent) publishes were left for the drain"
            checks.append(RunCheck("the publishers keep their rate", found: found, passed: false))
        }
        return checks
    }
}

extension Scenario {
    /// Rates change linearly within a stage, so the peak is at the start or the end of one.
    package var peakRate: Double {
        var (rates, peak) = ([Int: Double](), 0.0)
        for changes in stages.flatMap({ [$0.rates, $0.ramps] }) {
            rates.merge(changes) { $1 }
            peak = max(peak, rates.sorted { $0.key < $1.key }.reduce(0) { $0 + $1.value })
        }
        return peak
    }

    fileprivate func scaled(by scale: Double) -> Scenario {
        var scaled = self
        for (index, stage) in stages.enumerated() {
            scaled.stages[index].rates = stage.rates.mapValues { $0 * scale }
            scaled.stages[index].ramps = stage.ramps.mapValues { $0 * scale }
        }
        return scaled
    }
}
