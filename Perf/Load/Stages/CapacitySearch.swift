import MQTT
import PerfReport

/// Scales the rates of a scenario until a threshold fails. It is pure: `next` returns the scenario
/// to run, and `judge` takes its results.
///
/// A scenario's rate is its peak: the most messages per second that its groups offer together.
package struct CapacitySearch {
    /// If a scenario still fails at this share of its rates, the load is not the reason.
    private static let scaleMin = 1.0 / 32

    private let scenario: Scenario
    private let backlog: BacklogCheck
    private var search: RateSearch
    private var trials: [RunCapacity.Trial] = []
    /// Set if the search has ended for another reason than the rate.
    private var isAborted = false

    package init(_ scenario: Scenario, rateMax: Double, attempts: Int) throws(ScenarioError) {
        let peak = scenario.peakRate
        guard peak > 0 else {
            throw ScenarioError("--capacity scales rates, but no stage has a rate or a ramp")
        }
        let judgesDeliveries = scenario.thresholds.contains {
            if case .count(.received, _) = $0.metric { true } else { false }
        }
        if !judgesDeliveries, let group = scenario.groupWithUnseenDrops {
            throw ScenarioError(
                "--capacity cannot see QoS 0 messages of \(group) being dropped: give them %stamp "
                    + "and a fixed topic, or add a threshold on received")
        }
        self.scenario = scenario
        backlog = BacklogCheck(scenario)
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
        // The report shows it beside the offered rate, which is also that of the peak.
        end.receivedPerSecond = backlog.receivedPerSecond(end) ?? end.receivedPerSecond
        if !backlog.isPeakHeld {
            let warning = "no stage holds the peak rate, so the capacity may be too high; add one"
            end.warnings = [warning] + (end.warnings ?? [])
        }
        let implied = dropFailures(end) + backlog.failures(end)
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

    /// A broker must not pass by dropping QoS 0 messages.
    private func dropFailures(_ end: RunEnd) -> [RunCheck] {
        var checks: [RunCheck] = []
        for (index, group) in (end.groups ?? []).enumerated() {
            guard let dropped = group.counts["dropped"], dropped > 0,
                !scenario.thresholds.contains(where: { $0.names(.dropped, of: index, owner: nil) })
            else { continue }
            checks.append(
                RunCheck("\(group.name).dropped == 0", found: "\(dropped) at QoS 0", passed: false))
        }
        return checks
    }
}

extension Scenario {
    /// A group whose messages are only counted, and which a broker may drop without a failure.
    fileprivate var groupWithUnseenDrops: String? {
        let filters = groups.flatMap(\.subscriptions)
        guard !filters.isEmpty else { return nil }
        return groups.first { group in
            guard let publishing = group.publishing, !publishing.isChecked else { return false }
            return publishing.qos == .atMostOnce || filters.contains { $0.qos == .atMostOnce }
        }?.name
    }

    fileprivate func scaled(by scale: Double) -> Scenario {
        var scaled = self
        for (index, stage) in stages.enumerated() {
            scaled.stages[index].rates = stage.rates.mapValues { $0 * scale }
            scaled.stages[index].ramps = stage.ramps.mapValues { $0 * scale }
        }
        // A lower rate cannot reach the file's counts. They rise only where nothing else would
        // reveal drops, because they may include messages whose number does not grow.
        let hasBroadcast = stages.flatMap(\.actions).contains { $0.action == .broadcast }
        if scale < 1 || scale > 1 && groupWithUnseenDrops != nil && !hasBroadcast {
            scaled.thresholds = thresholds.map { $0.scalingMinimumOfMessages(by: scale) }
        }
        return scaled
    }
}
