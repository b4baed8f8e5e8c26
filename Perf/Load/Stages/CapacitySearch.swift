import MQTT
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
        if let group = scenario.groupWithUnseenDrops {
            throw ScenarioError(
                "--capacity cannot see QoS 0 messages of \(group) being dropped: give them %stamp "
                    + "and a fixed topic, or add a threshold on received")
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

    /// A broker must not pass by dropping QoS 0 messages, by slowing the publishers down, or by
    /// queueing their messages.
    private func impliedFailures(_ end: RunEnd) -> [RunCheck] {
        var checks: [RunCheck] = []
        for (index, group) in (end.groups ?? []).enumerated() {
            guard let dropped = group.counts["dropped"], dropped > 0,
                !scenario.thresholds.contains(where: { $0.names(.dropped, of: index, owner: nil) })
            else { continue }
            checks.append(
                RunCheck("\(group.name).dropped == 0", found: "\(dropped) at QoS 0", passed: false))
        }
        guard let drain = end.stages?.last else { return checks }
        func checkBacklog(_ condition: String, _ late: Int, of all: Int, _ subject: String) {
            guard late * 100 > all * Self.backlogPercentMax else { return }
            let found = "\(late) of \(all) \(subject) were left for the drain"
            checks.append(RunCheck(condition, found: found, passed: false))
        }
        if !limits(.latency), !limits(.ack) {
            let late = max(drain.total("sent"), drain.total("acknowledged"))
            checkBacklog("the publishers keep their rate", late, of: end.sent, "publishes")
        }
        if !limits(.latency) {
            let late = drain.total("received")
            checkBacklog("the subscribers keep up", late, of: end.received, "deliveries")
        }
        return checks
    }

    /// A threshold on one kind of message says nothing about the others.
    private func limits(_ time: GroupTally.Time) -> Bool {
        scenario.thresholds.contains { threshold in
            guard case .time(time, _) = threshold.metric else { return false }
            return threshold.group.flatMap { scenario.groups[$0].owner } == nil
        }
    }
}

extension Scenario {
    /// Rates change linearly within a stage, so the peak is at the start or the end of one.
    package var peakRate: Double {
        var (rates, peak) = ([Int: Double](), 0.0)
        for (index, stage) in stages.enumerated() {
            for changes in [stage.rates, stage.ramps] {
                rates.merge(changes) { $1 }
                let offered = rates.sorted { $0.key < $1.key }.map { group, rate in
                    rate * connectedShare(of: groups[group].owner ?? group, in: index)
                }
                peak = max(peak, offered.reduce(0, +))
            }
        }
        return peak
    }

    /// The share of a group's clients that a stage means to be connected. The others send nothing.
    private func connectedShare(of group: Int, in stage: Int) -> Double {
        let own = stages.flatMap(\.actions).filter { $0.group == group }
        guard own.contains(where: { $0.action == .connect }) else { return 1 }
        // An action applies to the first clients, so an earlier one still holds only beyond those.
        var (decided, connected) = (0.0, 0.0)
        for earlier in stages[...stage].reversed() where earlier.percent > decided {
            let actions = earlier.actions.filter { $0.group == group }.map(\.action)
            let leaves = actions.contains { $0.opposite == .connect } && earlier.undoAfter == nil
            guard leaves || actions.contains(.connect) else { continue }
            if !leaves { connected += earlier.percent - decided }
            decided = earlier.percent
        }
        return connected / 100
    }

    /// A group whose messages are only counted, and which a broker may drop without a failure.
    fileprivate var groupWithUnseenDrops: String? {
        let filters = groups.flatMap(\.subscriptions)
        let judgesDeliveries = thresholds.contains {
            if case .count(.received, _) = $0.metric { true } else { false }
        }
        guard !filters.isEmpty, !judgesDeliveries else { return nil }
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
        return scaled
    }
}
