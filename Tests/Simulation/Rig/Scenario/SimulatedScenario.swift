import Base

/// All that determines a simulated run. `ScenarioDraw` makes one from a seed, and `ScenarioRun`
/// runs it. Its text can be committed as a test:
///
/// ```
///   seed 17
///   loops 2
///   workloads order sinks
///   traits order mountedSubscribers storedReader
///   crash at=1200 for=3000 nodes=0,2
///   editSink at=1500 amount=1
/// ```
package struct SimulatedScenario: Equatable, Sendable {
    /// Seeds the timing of the run, and the choices of each workload and fault separately.
    package var seed: UInt64 = 0
    var workloads: [WorkloadKind] = []
    /// No set is empty.
    var traits: [WorkloadKind: Set<Trait>] = [:]
    var faults: [Fault] = []
    /// The marks that a test must reach.
    package var marks: [SimulationMark] = []
    /// For a known issue, a part of the failure that the run must have.
    var expectedFailure: String?
    private var settings = Self.standardSettings

    private static let standardSettings = Setting.allCases.map(\.standard)

    subscript(setting: Setting) -> Int {
        get { settings[setting.rawValue] }
        set { settings[setting.rawValue] = newValue }
    }

    /// The front nodes come last.
    var nodeCount: Int { self[.nodes] + self[.frontNodes] }

    /// The settings that differ from their defaults.
    var changedSettings: [Setting] { Setting.allCases.filter { self[$0] != $0.standard } }

    func has(_ setting: Setting) -> Bool { self[setting] != 0 }

    func has(_ kind: Fault.Kind) -> Bool { faults.contains { $0.kind == kind } }

    /// Whether the operator has accepted that acknowledged data may be lost.
    var allowsDataLoss: Bool { has(.recovery) || has(.noFsync) && has(.powerLoss) }

    /// A stream of its own for each part, so that removing one part leaves the others' choices.
    func random(for part: String) -> SeededRandom {
        SeededRandom(seed: seed ^ Array(part.utf8).withUnsafeBytes { BucketHash.hash($0) })
    }

    /// Why it cannot run, or nil.
    var problem: String? {
        if let zero = [Setting.nodes, .loops, .ranges, .voters, .partitions, .tenants].first(
            where: { self[$0] < 1 })
        {
            return "\(zero) must be at least 1"
        }
        if has(.inMemory) || has(.restore), nodeCount > 1 {
            return "inMemory and restore need a single node"
        }
        if has(.inMemory), !faults.isEmpty { return "a node without a disk takes no faults" }
        if let kind = workloads.first(where: \.hasDeadlines),
            faults.count(where: \.kind.strikesNodes) != 1 || nodeCount < 3
        {
            return "the workload \(kind) needs a cluster, and exactly one fault of nodes"
        }
        if let problem = traitProblem ?? platformProblem { return problem }
        let stray = faults.first {
            $0.kind.strikesNodes && $0.nodes.isEmpty
                || !$0.nodes.allSatisfy((0..<nodeCount).contains)
        }
        return stray.map { "'\($0)' must name nodes from 0 to \(nodeCount - 1)" }
    }
}
