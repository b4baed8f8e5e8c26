extension SimulatedScenario {
    /// A smaller scenario has another timing, so it gets several seeds to fail again.
    private static let shrinkSeeds: UInt64 = 3

    /// Removes faults, workloads, traits and settings one at a time, for as long as `fails` holds.
    package func shrunk(while fails: (SimulatedScenario) -> Bool) -> SimulatedScenario {
        var best = self
        var index = 0
        var misses = 0
        while case let candidates = best.smaller, misses < candidates.count {
            var candidate = candidates[index % candidates.count]
            let failsAgain = (0..<Self.shrinkSeeds).contains { offset in
                candidate.seed = best.seed &+ offset
                return fails(candidate)
            }
            if failsAgain { best = candidate } else { index += 1 }
            misses = failsAgain ? 0 : misses + 1
        }
        return best
    }

    private var smaller: [SimulatedScenario] {
        func changed(_ change: (inout Self) -> Void) -> Self {
            var copy = self
            change(&copy)
            return copy
        }
        var all = workloads.map { workload in
            changed { smaller in
                smaller.workloads.removeAll { $0 == workload }
                smaller.traits[workload] = nil
                smaller.faults.removeAll { $0.tenant == workload }
            }
        }
        all += faults.indices.map { index in changed { $0.faults.remove(at: index) } }
        for workload in workloads {
            let own = traits(of: workload)
            all += Trait.allCases.filter(own.contains).map { trait in
                changed { $0.traits[workload] = own.count > 1 ? own.subtracting([trait]) : nil }
            }
        }
        all += changedSettings.map { setting in changed { $0[setting] = setting.standard } }
        return all.filter { $0.problem == nil }
    }
}
