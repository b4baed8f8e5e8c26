import PerfReport

/// Decides whether a run of a `CapacitySearch` has carried its rate. A broker must not pass by
/// slowing the publishers down, or by queueing their messages.
///
/// It judges the growth of each group's backlog at the peak rate. A constant delay does not count
/// as growth once an earlier stage has filled the path. Immutable.
struct BacklogCheck {
    /// This share of the messages may be left for later.
    private static let percentMax = 5
    /// At a low rate, one hiccup of the machine delays more than that share.
    private static let negligibleMessages = 10

    /// False if only a ramp reaches the peak rate.
    let isPeakHeld: Bool
    private let scenario: Scenario
    /// The stages at the peak rate, without those of an outage or a storm if there are others.
    private let peakStages: [Int]

    init(_ scenario: Scenario) {
        let (stages, rates, peak) = (scenario.stages, scenario.offeredRates, scenario.peakRate)
        let reaching = stages.indices.filter { max(rates[$0].start, rates[$0].end) == peak }
        let holding = reaching.filter {
            rates[$0].start == rates[$0].end
                && (stages[$0].duration != nil || stages[$0].command != nil)
        }
        let commands = stages.indices.filter { stages[$0].command != nil }
        let calm = holding.filter { stage in
            // One command may stop a node, and a later one start it.
            let mayBeOutage = commands.contains { $0 <= stage } && commands.contains { $0 >= stage }
            return !mayBeOutage && stages[stage].actions.isEmpty
        }
        self.scenario = scenario
        isPeakHeld = !holding.isEmpty
        peakStages = [calm, holding].first { !$0.isEmpty } ?? reaching
    }

    /// The deliveries per second at the peak rate. Nil if the run has not reached it.
    func receivedPerSecond(_ end: RunEnd) -> Double? {
        let stages = results(of: peakStages, in: end)
        let seconds = stages.reduce(0) { $0 + $1.seconds }
        return seconds > 0 ? Double(stages.reduce(0) { $0 + $1.total("received") }) / seconds : nil
    }

    func failures(_ end: RunEnd) -> [RunCheck] {
        let atPeak = scenario.groups.indices.flatMap {
            [publishFailure(of: $0, end), deliveryFailure(of: $0, end)].compactMap { $0 }
        }
        return atPeak.isEmpty ? failuresAfterLoad(end) : atPeak
    }

    /// The last result is that of the drain, also in a run that has skipped stages.
    private func results(of stages: [Int], in end: RunEnd) -> [RunStage] {
        let ran = (end.stages ?? []).dropLast()
        return stages.filter(ran.indices.contains).map { ran[$0] }
    }

    private static func isBacklog(_ late: Int, of all: Int) -> Bool {
        late > negligibleMessages && late * 100 > all * percentMax
    }

    /// One publish at the very end of a stage can have many deliveries. They are no backlog if no
    /// message has waited for the allowed share of the time.
    private static func isPrompt(longestMicroseconds: Double?, in seconds: Double) -> Bool {
        longestMicroseconds.map { $0 / 1e6 * 100 < seconds * Double(percentMax) } ?? false
    }

    // MARK: At the peak

    private func publishFailure(of index: Int, _ end: RunEnd) -> RunCheck? {
        let group = scenario.groups[index]
        guard let qos = group.publishing?.qos else { return nil }
        let judged = peakStages.filter { !isPaused(group.owner ?? index, in: $0, end) }
        let parts = results(of: judged, in: end).flatMap(\.groups).named(group.name)
        let due = parts.total(RunStage.publishesDue)
        let answered = parts.total("acknowledged") + parts.total("refused")
        let late = due - (qos == .atMostOnce ? parts.total("sent") : answered)
        guard Self.isBacklog(late, of: due) else { return nil }
        let found = "\(group.name) fell behind by \(late) of \(due) publishes at the peak"
        return RunCheck("the publishers keep their rate", found: found, passed: false)
    }

    private func deliveryFailure(of index: Int, _ end: RunEnd) -> RunCheck? {
        let group = scenario.groups[index]
        guard group.owner == nil, !mayLag(index) else { return nil }
        let judged = peakStages.filter { !isPaused(index, in: $0, end) && !readsLater(index, $0) }
        let stages = results(of: judged, in: end)
        let parts = stages.flatMap(\.groups).named(group.name)
        let due = parts.total(RunStage.deliveriesDue)
        let late = due - parts.total("received")
        let isPrompt = Self.isPrompt(
            longestMicroseconds: parts.compactMap(\.latency?.max).max(),
            in: stages.reduce(0) { $0 + $1.seconds })
        let stamped = isPrompt ? nil : Self.deliveryFailure(group.name, late: late, of: due)
        return stamped ?? forecastFailure(of: group.name, end)
    }

    /// Finds the backlogs that stamps do not show: see `DeliveryForecast`.
    private func forecastFailure(of name: String, _ end: RunEnd) -> RunCheck? {
        let parts = results(of: peakStages, in: end).flatMap(\.groups).named(name)
            .filter { $0.counts[RunStage.deliveriesMin] != nil }
        let due = parts.total(RunStage.deliveriesMin)
        // Thresholds judge the losses and drops, and may allow them.
        let whole = (end.groups ?? []).named(name)
        let late = due - parts.total("received") - whole.total("lost") - whole.total("dropped")
        return Self.deliveryFailure(name, late: late, of: due)
    }

    private static func deliveryFailure(_ name: String, late: Int, of due: Int) -> RunCheck? {
        guard isBacklog(late, of: due) else { return nil }
        let found = "\(name) fell behind by \(late) of \(due) deliveries at the peak"
        return RunCheck("the subscribers keep up", found: found, passed: false)
    }

    // MARK: Backlogs that the scenario asks for

    /// `GROUP.received >= 0` marks a group that is meant to be slow.
    private func mayLag(_ group: Int) -> Bool {
        scenario.thresholds.contains {
            $0.group == group && $0.names(.received, of: group, owner: nil) && $0.holds(0)
                && $0.holds(.infinity)
        }
    }

    /// Whether clients of the group are stalled in the stage, or away for a given time.
    private func isPaused(_ group: Int, in stage: Int, _ end: RunEnd) -> Bool {
        let starts = results(of: Array(0...stage), in: end).map(\.startSeconds)
        guard starts.count > stage else { return false }
        var isStalled = false
        for (earlier, start) in zip(scenario.stages, starts) {
            for (action, target) in earlier.actions where target == group {
                if let delay = earlier.undoAfter, action == .stall || action.opposite == .connect {
                    if start + delay.seconds > starts[stage] { return true }
                } else if action == .stall || action == .resume {
                    isStalled = action == .stall
                }
            }
        }
        return isStalled
    }

    /// Whether the group fetches its queues after the stage, or slowly downloads a broadcast.
    private func readsLater(_ group: Int, _ stage: Int) -> Bool {
        let share = scenario.connectedShare(of: group, in: stage)
        let returns = scenario.stages.indices[stage...].contains {
            scenario.connectedShare(of: group, in: $0) > share
        }
        let hasBroadcast = scenario.stages[stage].actions.contains { $0.action == .broadcast }
        return returns || hasBroadcast && scenario.groups[group].reading != (0, 0)
    }

    // MARK: After the load

    /// Finds a backlog of the last stages, and one of messages without a stamp, whose due time is
    /// unknown. If the stages can cause that backlog themselves, thresholds on times judge it.
    private func failuresAfterLoad(_ end: RunEnd) -> [RunCheck] {
        guard let drain = end.stages?.last else { return [] }
        let isCalm = scenario.stages.allSatisfy { stage in
            stage.command == nil && stage.actions.allSatisfy { $0.action == .connect }
        }
        let after = (isCalm ? results(of: finalPause, in: end) : []) + [drain]
        func total(_ count: String) -> Int { after.reduce(0) { $0 + $1.total(count) } }
        var checks: [RunCheck] = []
        func check(_ condition: String, _ late: Int, of all: Int, _ subject: String) {
            guard Self.isBacklog(late, of: all) else { return }
            let found = "\(late) of \(all) \(subject) were left for the drain"
            checks.append(RunCheck(condition, found: found, passed: false))
        }
        if isCalm || !limits(.latency) && !limits(.ack) {
            let late = max(total("sent"), total("acknowledged"))
            check("the publishers keep their rate", late, of: end.sent, "publishes")
        }
        let seconds = results(of: peakStages, in: end).reduce(0) { $0 + $1.seconds }
        let isPrompt =
            scenario.groups.allSatisfy { $0.publishing?.payload?.hasStamp != false }
            && Self.isPrompt(longestMicroseconds: end.latency?.max, in: seconds)
        if isCalm || !limits(.latency), !isPrompt {
            let slow = scenario.groups.indices.filter(mayLag).flatMap {
                after.flatMap(\.groups).named(scenario.groups[$0].name)
            }
            let late = total("received") - slow.total("received")
            check("the subscribers keep up", late, of: end.received, "deliveries")
        }
        return checks
    }

    /// The stages at the end in which nothing happens.
    private var finalPause: [Int] {
        let rates = scenario.offeredRates
        return rates.indices.reversed().prefix {
            rates[$0] == (0, 0) && scenario.stages[$0].actions.isEmpty
        }
    }

    /// A threshold on one kind of message says nothing about the others.
    private func limits(_ time: GroupTally.Time) -> Bool {
        scenario.thresholds.contains { threshold in
            guard case .time(time, _) = threshold.metric else { return false }
            return threshold.group.flatMap { scenario.groups[$0].owner } == nil
        }
    }
}

extension [RunGroup] {
    fileprivate func named(_ name: String) -> [RunGroup] { filter { $0.name == name } }
    fileprivate func total(_ count: String) -> Int { reduce(0) { $0 + ($1.counts[count] ?? 0) } }
}
