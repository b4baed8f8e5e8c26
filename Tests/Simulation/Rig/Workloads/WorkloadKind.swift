import Base
import Policy

/// Names a `Workload` in a scenario. The name is also that of its tenant.
enum WorkloadKind: String, CaseIterable {
    case quiet, sessions, wills, resubscribers, expiry, fresh, users, order, presence, delayed
    case flood, fleet, sinks, sources, streams, groups, definitions, retained
    /// A draw adds these to the others.
    case direct, platform, idle
    /// These need scenarios of their own.
    case meters, handovers, backlogs
    /// These check the deadlines of a single fault.
    case outages, machines, comparison

    /// The milliseconds between two calls of `Workload.act`, unless it needs every step.
    static let pace = 10

    init?(of tenant: TenantName) { self.init(rawValue: String(tenant.text.prefix { $0 != "-" })) }

    var tenant: TenantName { TenantName(rawValue) ?? .standard }

    func tenant(numbered number: Int) -> TenantName { TenantName("\(self)-\(number)") ?? .standard }

    func tenants(in scenario: SimulatedScenario) -> [TenantName] {
        let counts: [Self: Int] = [.fleet: scenario[.tenants], .platform: 1 + scenario[.customers]]
        return [tenant] + (1..<counts[self, default: 1]).map(tenant(numbered:))
    }

    var hasDeadlines: Bool { self == .outages || self == .machines || self == .comparison }

    /// Whether a draw may combine it with any other workload and fault.
    var isGeneral: Bool {
        !hasDeadlines
            && ![.meters, .handovers, .backlogs, .direct, .platform, .idle].contains(self)
    }

    var interval: Int {
        switch self {
        case .sessions, .wills, .resubscribers, .fresh, .presence, .outages, .comparison,
            .direct:
            0
        default: Self.pace
        }
    }

    /// Whether its clients or operators end sessions or queues that may hold messages.
    var endsSessions: Bool {
        hasDeadlines
            || [.sessions, .presence, .streams, .definitions, .handovers, .backlogs].contains(self)
    }

    /// The settings that a draw varies for it, and how often.
    var choices: [(setting: Setting, values: [Int], percent: Int)] {
        switch self {
        case .sessions:
            [
                (.churnPerMille, [1, 3], 90), (.sharedGroups, [1, 2, 3], 60),
                (.retainedWrites, [1], 50), (.adminRequests, [1], 30),
                (.slowQueueLength, [16, 48], 35), (.slowConsumerRule, [1, 2, 3], 75),
            ]
        case .fleet:
            [
                (.tenants, [3, 16], 25), (.devices, [4], 40),
                (.commandBytes, [3_000, 200_000, 200_000], 40),
                (.commandExpirySeconds, [2, 86_400], 30),
                (.uploadBytes, [600_000], 15), (.linkBytesPerSecond, [200_000], 50),
                (.earlyAcknowledgements, [1], 40),
                (.sleepMilliseconds, [1_000, 8_000], 70), (.memoryMiB, [8, 32], 40),
                (.queueLength, [8, 24], 25), (.dropsOldest, [1], 30),
            ]
        case .sinks:
            [
                (.partitions, [2, 3], 50), (.sinkReadsStream, [1], 30),
                (.outageMaxAgeSeconds, [1], 30), (.poisonPercent, [3, 15], 35),
                (.refusesByClosing, [1], 40),
            ]
        case .streams:
            [
                (.partitions, [2, 4], 50), (.keepSeconds, [2], 40), (.readersGetNews, [1], 40),
                (.queueLength, [8, 24], 40), (.dropsOldest, [1], 40),
            ]
        case .groups:
            [
                (.ackTimeoutSeconds, [1, 2], 35), (.maxDeliveries, [2, 1_000], 50),
                (.poisonPercent, [3], 30), (.groupEndsWithMembers, [1], 30),
                (.batchMilliseconds, [300], 40), (.memberWindow, [1, 4], 40),
                (.balancedGroup, [1], 25), (.membersUnsubscribe, [1], 50),
            ]
        case .direct:
            [
                (.slowPerMille, [1, 5], 80), (.reconnectPerMille, [1, 3], 70),
                (.memberWindow, [1, 2, 8], 35), (.membersUnsubscribe, [1], 40),
            ]
        case .backlogs:
            [
                (.memberWindow, [1, 3, 10], 75), (.sendWindow, [2, 8], 55),
                (.laterSendWindow, [1, 4, 16], 55), (.busyMember, [1], 60),
                (.unorderedGroup, [1], 25),
            ]
        default: []
        }
    }

    func make(in world: World, _ random: inout SeededRandom) -> any Workload {
        switch self {
        case .quiet: QuietWorkload(world)
        case .sessions: SessionWorkload(world, &random)
        case .wills: WillWorkload(world)
        case .resubscribers: ResubscribingClient(world)
        case .expiry: ExpiryWorkload(world)
        case .fresh: FreshSubscriber(world)
        case .users: ConfigurationWorkload(world)
        case .order: OrderWorkload(world)
        case .presence: PresenceWorkload(world, &random)
        case .delayed: DelayedWorkload(world)
        case .flood: FloodWorkload(world)
        case .fleet: FleetWorkload(world)
        case .sinks: SinkWorkload(world)
        case .sources: SourceWorkload(world)
        case .streams: StreamWorkload(world, &random)
        case .groups: KeyedGroupWorkload(world)
        case .definitions: DefinitionWorkload(world)
        case .retained: RetainedWorkload(world)
        case .direct: DirectWorkload(world)
        case .platform: PlatformWorkload(world)
        case .idle: IdleSinkWorkload(world)
        case .meters: MeterWorkload(world)
        case .handovers: HandOverWorkload(world)
        case .backlogs: SlowMemberWorkload(world)
        case .outages: ServiceChecker(world)
        case .machines: MachineWorkload(world)
        case .comparison: ComparisonWorkload(world)
        }
    }
}
