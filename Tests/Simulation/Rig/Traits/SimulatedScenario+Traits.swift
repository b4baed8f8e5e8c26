import Base

extension SimulatedScenario {
    /// The share of the scenarios with overlapping faults that have traits.
    private static let traitPercent = 45

    func traits(of workload: WorkloadKind) -> Set<Trait> { traits[workload] ?? [] }

    /// The words by which a draw can ask for its traits. `traits` stands for any.
    var traitNames: [String] {
        traits.values.flatMap { $0.map(\.rawValue) + ["traits"] }
    }

    /// Whether the workload's checks depend on how full its queues or the memory are.
    func limitsSpace(of workload: WorkloadKind) -> Bool {
        switch workload {
        case .flood: true
        case .sessions: has(.slowQueueLength)
        case .streams: has(.queueLength)
        case .fleet: has(.queueLength) || has(.quota) || has(.memoryMiB)
        default: false
        }
    }

    /// Whether no limit on bytes would drop a large message that a workload is owed.
    var toleratesLargeMessages: Bool {
        !has(.memoryMiB) && !workloads.contains(where: limitsSpace)
            && traits.values.allSatisfy { $0.isDisjoint(with: [.smallPackets, .fanOutQuota]) }
    }

    /// Why its traits, or its actions on tenants, cannot run. Nil if they can.
    var traitProblem: String? {
        if !traits.isEmpty, has(.inMemory) || has(.restore) || allowsDataLoss {
            return "traits need a stored configuration that is never lost"
        }
        for workload in WorkloadKind.allCases where traits[workload] != nil {
            guard workloads.contains(workload) else { return "\(workload) is not a workload" }
            let own = Trait.allCases.filter(traits(of: workload).contains)
            if let problem = own.compactMap({ $0.problem(in: workload, of: self) }).first {
                return problem
            }
        }
        let stray = faults.first { action in
            action.tenant.map { !allows(action.kind, in: $0) } ?? action.kind.concernsTenant
        }
        return stray.map { "'\($0)' must name a tenant whose traits allow that action" }
    }

    private func allows(_ action: Fault.Kind, in workload: WorkloadKind) -> Bool {
        guard action.concernsTenant, let own = traits[workload] else { return false }
        if action == .purgeQueue { return own.contains(.storedReader) }
        if action == .ban, workload.bannedClientID != nil { return true }
        guard action == .deleteTenant else { return !own.isDisjoint(with: Trait.visitors) }
        // The quiet tenant must be served to the end.
        return workload != .quiet && !workload.hasDefinitions && !own.contains(.replays)
    }

    // MARK: Drawing

    /// Uses a random stream of its own, so that traits change nothing else in a scenario.
    mutating func drawTraits() {
        var random = self.random(for: "traits")
        guard random.chance(percent: Self.traitPercent) else { return }
        for workload in workloads
        where workload.takesTraits && random.chance(percent: workload == .quiet ? 30 : 70) {
            let features = Trait.allCases.filter {
                !Trait.visitors.contains($0) && random.chance(percent: 40)
            }
            // A message for more than four queues never goes directly.
            let drawn = (features + random.pick(1 + random.below(3), of: Trait.visitors)).filter {
                $0.problem(in: workload, of: self) == nil
            }
            guard !drawn.isEmpty else { continue }
            traits[workload] = Set(drawn)
            drawActions(in: workload, &random)
        }
    }

    private mutating func drawActions(in workload: WorkloadKind, _ random: inout SeededRandom) {
        let span = self[.loadMilliseconds]
        for kind in Fault.Kind.allCases where allows(kind, in: workload) {
            guard random.chance(percent: kind == .deleteTenant ? 8 : 25) else { continue }
            faults.append(
                Fault(
                    kind: kind, start: random.below(span / 2), length: random.below(span / 3),
                    amount: random.below(12), tenant: workload))
        }
    }
}
