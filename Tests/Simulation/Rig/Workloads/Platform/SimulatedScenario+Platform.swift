import Base

extension SimulatedScenario {
    /// The shares of the suitable scenarios that gain the workloads `platform` and `idle`.
    private static let platformPercent = 20
    private static let idlePercent = 6
    private static let idleOutagePercent = 30

    var lacksSinksForAllTenants: Bool {
        !ClusterVersion(rawValue: UInt8(clamping: self[.version])).hasSinksForAllTenants
    }

    /// Why its workload `platform` cannot run. Nil if it can.
    var platformProblem: String? {
        guard workloads.contains(.platform) else { return nil }
        if self[.customers] < 2 || self[.platformPartitions] < 1 {
            return "platform needs two customers and a partition"
        }
        if has(.inMemory) || allowsDataLoss { return "platform needs data that is never lost" }
        if lacksSinksForAllTenants, !has(.upgrade) || !has(.importSink) {
            return "in an older cluster, platform needs upgrade and importSink"
        }
        if has(.republishes), has(.customerPoisonPercent) || has(.floodSink) {
            return "a backend refuses no message, and takes no flood"
        }
        guard has(.takesAllTopics), !mayTakeAllTopics else { return nil }
        return "takesAllTopics would take the space or add the queues that others have counted"
    }

    private var mayTakeAllTopics: Bool {
        !workloads.contains { $0 == .definitions || limitsSpace(of: $0) } && !has(.floodSink)
            && !has(.shortTenantQueues)
    }

    // MARK: Drawing

    /// Adds to a finished draw, from a random stream of its own. It adds no word that the other
    /// workloads have, so that such a word selects the same seeds with and without it.
    mutating func drawPlatform() {
        var random = self.random(for: "platform draw")
        guard !lacksSinksForAllTenants || has(.upgrade), !allowsDataLoss,
            random.chance(percent: Self.platformPercent)
        else { return }
        workloads.append(.platform)
        self[.customers] = random.pick([3, 3, 6, 20])
        self[.platformPartitions] = random.pick([1, 1, 2, 3])
        if random.chance(percent: 30) { self[.lostWakeUpPercent] = random.pick([30, 100]) }
        if lacksSinksForAllTenants || random.chance(percent: 50) { add(.importSink, &random) }
        switch random.below(10) {
        case 0..<2: self[.republishes] = 1
        case 2..<5:
            add(.floodSink, &random)
            self[.shortTenantQueues] = random.below(2)
        case 5..<7:
            self[.customerPoisonPercent] = random.pick([15, 50, 100])
            self[.shortLetters] = random.pick([0, 1, 1])
        default: break
        }
        if mayTakeAllTopics, random.chance(percent: 60) { self[.takesAllTopics] = 1 }
        // A restore must find no request under way.
        guard !has(.restore) else {
            return faults.removeAll { $0.kind.workload == .platform }
        }
        let percents: [(Fault.Kind, Int)] = [
            (.changeFilters, 40), (.changeFilters, 20), (.pauseSink, 15), (.replaceSink, 12),
            (.platformOutage, 30), (.replaceCustomer, 45),
        ]
        for (kind, percent) in percents where random.chance(percent: percent) { add(kind, &random) }
        addStrike(at: [.tenantQueueCreated, .tenantQueuePurged, .rotationWoken], &random)
    }

    /// Like `drawPlatform`.
    mutating func drawIdleSink() {
        var random = self.random(for: "idle draw")
        let percent = workloads.contains(.outages) ? Self.idleOutagePercent : Self.idlePercent
        if random.chance(percent: percent) { workloads.append(.idle) }
    }

    /// This scenario without the workloads `platform` and `idle`, and without large messages.
    /// Neither a large message nor one for a sink can go directly.
    package var withoutPlatformAndLargeMessages: Self {
        var rest = self
        rest.workloads.removeAll { $0 == .platform || $0 == .idle }
        rest.faults.removeAll { $0.kind.workload == .platform }
        rest[.takesAllTopics] = 0
        rest[.largeEvery] = 0
        return rest
    }

    private mutating func add(_ kind: Fault.Kind, _ random: inout SeededRandom) {
        let span = self[.loadMilliseconds]
        let start = random.below(kind == .importSink ? span / 2 : 2 * span / 3)
        faults.append(
            Fault(kind: kind, start: start, length: random.below(span / 3), amount: random.below(9))
        )
    }

    /// Repeats one of the scenario's faults at a mark.
    private mutating func addStrike(at marks: [CoverageMark], _ random: inout SeededRandom) {
        let kinds: [Fault.Kind] = [.crash, .powerLoss, .pause, .partition]
        guard var fault = faults.first(where: { kinds.contains($0.kind) }),
            random.chance(percent: 40)
        else { return }
        (fault.start, fault.mark) = (0, random.pick(marks))
        faults.append(fault)
    }
}
