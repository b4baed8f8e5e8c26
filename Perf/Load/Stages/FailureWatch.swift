import Base
import MQTT

/// Decides whether a running scenario can no longer pass. It respects the thresholds that allow a
/// fault.
///
/// Confined to the main thread, and bounded by the number of groups.
package struct FailureWatch {
    /// A group gets this long, which is three or four attempts, for its first connection.
    private static let connectPatience = Duration.seconds(10)
    /// Publishers get this long for their first acknowledgement while their connections close.
    private static let publishPatience = Duration.seconds(3)

    private let scenario: Scenario
    /// By group: when its first connection attempt failed.
    private var failingSince: [Int: Instant] = [:]
    /// By group: when it first lost connections with publishes in flight, how many, and the number
    /// of its CONNACKs by then.
    private var firstDisconnects: [Int: (at: Instant, count: Int, connacks: Int)] = [:]

    package init(_ scenario: Scenario) { self.scenario = scenario }

    /// Nil while the run can still pass. `tallies` has the counts and CONNACKs so far, by group.
    /// `starved` are the groups that have waited in vain for their first message. `mayRecover` says
    /// that a command may yet start or repair the broker.
    package mutating func reason(
        _ tallies: [GroupTally], starved: [Int] = [], mayRecover: Bool, now: Instant
    ) -> String? {
        for group in tallies.indices {
            if let reason = refusal(of: group, tallies[group]) { return reason }
        }
        guard !mayRecover else {
            (failingSince, firstDisconnects) = ([:], [:])
            return nil
        }
        for group in tallies.indices {
            let reason =
                unreachable(group, tallies[group], now) ?? closedOnPublish(group, tallies, now)
            if let reason { return reason }
        }
        return starved.first(where: needsDeliveries).map {
            "the broker accepts the messages for \(scenario.groups[$0].name), but delivers none"
        }
    }

    private func thresholds(on counts: [GroupTally.Count], of group: Int) -> [Threshold] {
        scenario.thresholds.filter { threshold in
            counts.contains { threshold.names($0, of: group, owner: scenario.groups[group].owner) }
        }
    }

    private func isAllowed(_ counts: [GroupTally.Count], _ value: Int, in group: Int) -> Bool {
        let own = thresholds(on: counts, of: group)
        return !own.isEmpty && own.allSatisfy { $0.tolerates(value) }
    }

    private func needsDeliveries(_ group: Int) -> Bool {
        let own = thresholds(on: [.received], of: group)
        return own.isEmpty || own.contains { $0.group == group && !$0.holds(0) }
    }

    private func refusal(of group: Int, _ tally: GroupTally) -> String? {
        let refusals: KeyValuePairs<String, [GroupTally.Count]> = [
            "logins": [.refusedLogins], "filters": [.refusedFilters],
            "publishes": [.refused, .unacknowledged],
        ]
        return refusals.first {
            tally[$0.value[0]] > 0 && !isAllowed($0.value, tally[$0.value[0]], in: group)
        }.map {
            "the broker refused \($0.key) of \(scenario.groups[group].name)"
        }
    }

    private mutating func unreachable(_ group: Int, _ tally: GroupTally, _ now: Instant) -> String?
    {
        guard tally[.connects] == 0, tally[.failedConnects] > tally[.refusedLogins],
            !isAllowed([.absent], 1, in: group)
        else { return nil }
        let since = failingSince[group] ?? now
        failingSince[group] = since
        guard now - since >= Self.connectPatience else { return nil }
        return "no client of \(scenario.groups[group].name) can connect"
    }

    /// Before MQTT 5, a broker can refuse a publish only by closing the connection.
    private mutating func closedOnPublish(
        _ group: Int, _ tallies: [GroupTally], _ now: Instant
    ) -> String? {
        let own = scenario.groups[group]
        let disconnects = tallies[own.owner ?? group][.disconnects]
        guard own.publishing?.qos ?? .atMostOnce != .atMostOnce, tallies[group][.sent] > 0,
            tallies[group][.acknowledged] == 0, disconnects > 0,
            !isAllowed([.unacknowledged], 1, in: group)
        else { return nil }
        // A client that resends may be closed before its SUBACK, which is no disconnect.
        let connacks = tallies[own.owner ?? group].connack.count
        let first = firstDisconnects[group] ?? (at: now, count: disconnects, connacks: connacks)
        firstDisconnects[group] = first
        // After a crash of the broker, each client returns only once.
        guard now - first.at >= Self.publishPatience, connacks - first.connacks > first.count else {
            return nil
        }
        return "the broker acknowledges no publish of \(own.name), and closes the connections"
    }
}
