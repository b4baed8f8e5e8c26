import PerfReport

/// Everything on which the thresholds of a scenario are judged. The results of several generators
/// can be added.
package struct ScenarioResults: Sendable, Codable {
    /// The results of one stage.
    package struct StageResult: Sendable, Codable {
        package let name: String
        /// Since the start of the run; nil if the stage has not begun.
        package var startSeconds: Double?
        package var seconds = 0.0
        /// The share of its worst second in which a loop of the generator had work to do.
        package var generatorLoad = 0.0
        /// See `RunStage.brokerCPUSeconds`.
        package var brokerCPUSeconds: Double?
        /// By group.
        package var groups: [GroupTally]
    }

    /// By group: its name, and `ClientGroup.owner`.
    let names: [String]
    private let owners: [Int?]
    /// The counts of the whole run, by group. The times are only in `stages`.
    package var groups: [GroupTally]
    /// The scenario's stages, and then the drain.
    package var stages: [StageResult]
    package var peakMemory: Int?
    /// Why the remaining stages were skipped.
    package var endedEarly: String?

    package init(_ scenario: Scenario) {
        let empty = Array(repeating: GroupTally.empty, count: scenario.groups.count)
        names = scenario.groups.map(\.name)
        owners = scenario.groups.map(\.owner)
        groups = empty
        stages = (scenario.stages.map(\.name) + [RunStage.drain]).map {
            StageResult(name: $0, groups: empty)
        }
    }

    /// Adds the results of another generator that has run the same scenario.
    package mutating func add(_ other: ScenarioResults) {
        for (group, tally) in zip(groups.indices, other.groups) { groups[group].add(tally) }
        add(other.stages.map(\.groups))
        for (index, stage) in zip(stages.indices, other.stages) {
            stages[index].startSeconds = stages[index].startSeconds ?? stage.startSeconds
            stages[index].seconds = max(stages[index].seconds, stage.seconds)
            stages[index].generatorLoad = max(stages[index].generatorLoad, stage.generatorLoad)
            stages[index].brokerCPUSeconds =
                stages[index].brokerCPUSeconds ?? stage.brokerCPUSeconds
        }
        peakMemory = [peakMemory, other.peakMemory].compactMap { $0 }.max()
        endedEarly = endedEarly ?? other.endedEarly
    }

    /// Adds tallies by stage and group.
    package mutating func add(_ tallies: [[GroupTally]]) {
        for (stage, row) in zip(stages.indices, tallies) {
            for (group, tally) in zip(groups.indices, row) where !tally.isEmpty {
                stages[stage].groups[group].add(tally)
            }
        }
    }

    // MARK: Reading

    /// The stages with this name; all if it is nil.
    func stages(named name: String?) -> [StageResult] {
        stages.filter { name == nil || $0.name == name }
    }

    /// The time in which the stages ran. The drain is not part of the whole run's rates.
    func seconds(during name: String?) -> Double {
        (name == nil ? stages.dropLast() : stages(named: name)).reduce(0) { $0 + $1.seconds }
    }

    /// The results of one group or of all, in the stages of one name or in the whole run.
    func tally(of group: Int?, during name: String?) -> GroupTally {
        var sum = name == nil ? tally(of: group, in: groups) : .empty
        for stage in stages(named: name) {
            let part = tally(of: group, in: stage.groups)
            if name == nil { sum.addTimes(part) } else { sum.add(part) }
        }
        return sum
    }

    /// A group includes the publishes of its kinds of message. Their deliveries are already in the
    /// subscribers' groups.
    private func tally(of group: Int?, in tallies: [GroupTally]) -> GroupTally {
        var sum = GroupTally.empty
        for (index, tally) in tallies.enumerated() where !tally.isEmpty {
            if index == group || group == nil && owners[index] == nil {
                sum.add(tally)
            } else if group == nil || owners[index] == group {
                sum.addPublishes(of: tally)
            }
        }
        return sum
    }

    func owner(of group: Int) -> Int? { owners[group] }

    // MARK: Writing

    /// A warning for each of these groups that has received nothing.
    func silentGroups(among subscribers: [Int]) -> [String] {
        subscribers.filter { groups[$0].received == 0 && endedEarly == nil }.map {
            "\(names[$0]) received nothing; check its filters"
        }
    }

    /// Sets the groups, the stages and the verdict. `end` must have its message counts.
    package func write(into end: inout RunEnd, thresholds: [Threshold]) {
        // Wills and birth messages count as received, although nobody is owed them.
        end.expected = end.received + end.lost
        end.groups = names.indices.map { RunGroup(names[$0], tally(of: $0, during: nil)) }
        end.stages = stages.compactMap(summary)
        let checks = Threshold.check(thresholds, self)
        end.checks = checks.map(\.check)
        end.endedEarly = endedEarly
        if let endedEarly {
            end.checks?.append(RunCheck("all stages run", found: endedEarly, passed: false))
        }
        let failed = checks.filter { !$0.check.passed }
        if failed.contains(where: { isGeneratorBound(during: $0.stage) })
            || thresholds.contains(where: { $0.failsByLateness(self) })
        {
            end.isGeneratorBound = true
        }
    }

    /// For the whole run, stages that only connect clients do not matter.
    func isGeneratorBound(during name: String?) -> Bool {
        stages(named: name).contains { stage in
            stage.generatorLoad >= GeneratorLoad.saturated
                && (name != nil || stage.groups.contains { $0.sent + $0.received > 0 })
        }
    }

    private func summary(_ stage: StageResult) -> RunStage? {
        guard let start = stage.startSeconds else { return nil }
        let groups = names.indices.compactMap { group -> RunGroup? in
            let tally = tally(of: group, in: stage.groups)
            guard !tally.isEmpty else { return nil }
            var result = RunGroup(names[group], tally, counts: GroupTally.Count.byStage)
            result.counts[RunStage.publishesDue] = tally.lateness.count
            result.counts[RunStage.deliveriesDue] = tally.latency.count
            return result
        }
        var summary = RunStage(
            name: stage.name, startSeconds: start, seconds: stage.seconds,
            generatorLoad: stage.generatorLoad, groups: groups)
        summary.brokerCPUSeconds = stage.brokerCPUSeconds
        return summary
    }
}

extension RunGroup {
    init(
        _ name: String, _ tally: GroupTally, counts: [GroupTally.Count] = GroupTally.Count.allCases
    ) {
        func summary(_ time: GroupTally.Time) -> LatencySummary? {
            tally[time].count > 0 ? tally[time].summary : nil
        }
        self.init(
            name: name,
            counts: Dictionary(uniqueKeysWithValues: counts.map { ($0.rawValue, tally[$0]) }),
            latency: summary(.latency))
        acknowledgement = summary(.ack)
        connack = summary(.connack)
    }
}
