import MQTT
import PerfReport

/// Derives a lower bound on each stage's deliveries from its publishes and the groups' filters.
/// Unlike the stamps of the deliveries, it covers messages that never arrive or have no stamp.
///
/// A group has a bound only until one of its clients leaves or stalls. Immutable.
struct DeliveryForecast {
    /// The last publishes of a stage may be on their way, each with many deliveries.
    private static let publishesInTransit = 10

    let scenario: Scenario
    let plan: LoadPlan
    let results: ScenarioResults

    /// Sets `RunStage.deliveriesMin`. A shard does not know the publishes of the others.
    func write(into end: inout RunEnd) {
        guard plan.shard.count == 1, let routes = plan.routes, var stages = end.stages else {
            return
        }
        for group in plan.subscribers where plan.groups[group].reading == (0, 0) {
            let name = plan.groups[group].name
            for (stage, count) in zip(stages.indices.dropLast(), bounds(of: group, routes))
            where count > 0 {
                if let row = stages[stage].groups.firstIndex(where: { $0.name == name }) {
                    stages[stage].groups[row].counts[RunStage.deliveriesMin] = count
                } else {
                    var row = RunGroup(name, .empty, counts: GroupTally.Count.byStage)
                    row.counts[RunStage.deliveriesMin] = count
                    stages[stage].groups.append(row)
                }
            }
        }
        end.stages = stages
    }

    /// By stage, for the clients that had subscribed when it began.
    private func bounds(of group: Int, _ routes: StreamRoutes) -> [Int] {
        var bounds: [Int] = []
        var connected = 0
        var copies: [Int] = []
        for (stage, result) in zip(scenario.stages, results.stages) {
            let tally = result.groups[group]
            let isSteady = stage.actions.filter { $0.group == group }.allSatisfy {
                $0.action == .broadcast || $0.action == .connect && stage.undoAfter == nil
            }
            guard isSteady, tally[.disconnects] + tally[.refusedFilters] == 0 else { break }
            bounds.append(copies.indices.reduce(0) { $0 + copies[$1] * accepted($1, in: result) })
            guard tally[.connects] > 0 else { continue }
            connected += tally[.connects]
            copies = fanOut(to: group, connected: connected, routes)
        }
        return bounds
    }

    private func accepted(_ publisher: Int, in stage: ScenarioResults.StageResult) -> Int {
        let tally = stage.groups[publisher]
        let isAnswered = plan.groups[publisher].publishing?.qos != .atMostOnce
        return max((isAnswered ? tally.acknowledged : tally.sent) - Self.publishesInTransit, 0)
    }

    /// By publishing group: the fewest deliveries that one of its messages has in `group`.
    private func fanOut(to group: Int, connected: Int, _ routes: StreamRoutes) -> [Int] {
        // The broker may queue for offline members whose sessions it still has.
        let mayHaveSessions = scenario.keepsSessions && !plan.groups[group].cleanStart
        if routes.isShared[group], mayHaveSessions, connected < plan.groups[group].count {
            return []
        }
        var copies = Array(repeating: 0, count: routes.senders.count)
        for stream in routes.streams[group].prefix(connected).joined() { copies[Int(stream)] += 1 }
        return plan.groups.map { publisher in
            // A drop that the run cannot count would look like a backlog.
            guard let publishing = publisher.publishing,
                publishing.isChecked || plan.promises(publishing.firstStream, to: group)
            else { return 0 }
            return copies.dropFirst(publishing.firstStream).prefix(publisher.count).min() ?? 0
        }
    }
}
