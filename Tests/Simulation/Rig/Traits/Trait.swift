/// A feature that a scenario gives to a workload's tenant, whatever the workload is about.
///
/// The workload's own clients get each trait in a form that costs them no message, so their checks
/// need no further excuse. The messages that a trait withholds are those of `Visitors`.
enum Trait: String, CaseIterable {
    /// The mount point is `Trait.site`. Clients without it write that prefix themselves.
    case mountedPublishers, mountedSubscribers
    /// A rule denies a part of what subscribers ask for.
    case rules
    /// `ModelCallback` judges the subscriptions of visitors, also when they resume a session.
    case callback
    case smallPackets, aliases, expiring, stamps, topicMetrics, fanOutQuota
    /// Visitors acknowledge at once and never sleep, so that their messages go directly.
    case quick
    /// Each of these adds visitors that subscribe to `#`.
    case cleanReader, storedReader, cleanMembers, storedMembers, orderedMembers, replays

    /// The prefix of all topics of a workload that has traits.
    static let site = "site/"
    /// The bytes that clean sessions may get in a second, with `fanOutQuota`.
    static let fanOutBytes = 1_000

    static let visitors: [Trait] = [
        .cleanReader, .storedReader, .cleanMembers, .storedMembers, .orderedMembers, .replays,
    ]

    /// Why the workload's tenant cannot have it in this scenario, or nil.
    func problem(in workload: WorkloadKind, of scenario: SimulatedScenario) -> String? {
        guard workload.takesTraits else { return "the workload \(workload) takes no traits" }
        if Self.visitors.contains(self), scenario.limitsSpace(of: workload) {
            return "visitors would take the space that the workload \(workload) has counted on"
        }
        if Self.visitors.contains(self), workload == .quiet,
            scenario.workloads.contains(.definitions)
        {
            return "the workload definitions counts the routes of the quiet tenant"
        }
        if self == .fanOutQuota, workload.hasCleanSubscribers {
            return "the quota would drop messages that the workload \(workload) is owed"
        }
        return self == .replays && workload == .fleet ? "the rules of a fleet deny replays" : nil
    }
}

extension WorkloadKind {
    /// The others have no subscribers, depend on having none, or count their tenant's queues.
    var takesTraits: Bool {
        self == .direct
            || isGeneral
                && ![.resubscribers, .fresh, .users, .sources, .definitions].contains(self)
    }

    fileprivate var hasCleanSubscribers: Bool {
        ![.direct, .delayed, .sinks, .expiry, .fleet, .flood].contains(self)
    }

    /// Whether it declares a sink, stream or group, which keeps its tenant from being deleted.
    var hasDefinitions: Bool { [.sinks, .streams, .groups].contains(self) }

    /// A persistent session of the workload, which must lose nothing while it is banned.
    var bannedClientID: String? {
        let names: [WorkloadKind: String] = [
            .quiet: "app", .sessions: "subscriber-0", .expiry: "brief-reader", .fleet: "device-0",
            .delayed: "delayed-receiver", .sinks: "gateway", .streams: "history-persistent",
            .groups: "member-1", .direct: "reader-0",
        ]
        return names[self]
    }
}
