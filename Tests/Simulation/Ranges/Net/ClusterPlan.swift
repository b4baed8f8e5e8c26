import Base
import KV

/// A fault that a run can inject. A run fails if a planned fault was never injected.
package enum ClusterFault: String, CaseIterable, Sendable {
    /// A process exits immediately. Its writes survive.
    case crash
    /// The power fails, possibly during a write.
    case powerCut
    /// Processes crash and restart immediately, one after another, including during elections.
    case restarts
    /// Two groups of nodes cannot reach each other.
    case partition
    /// A one-way partition: one node receives nothing from another, but the other direction works.
    case deafness
    /// Raft messages are lost, duplicated and delayed.
    case loss
    /// A process is suspended and later resumed.
    case pause
    /// A disk syncs slowly.
    case slowDisk
    /// A wall clock jumps.
    case clockStep
    /// A range is split.
    case split
    /// A bit of a Raft log is flipped while its node is down.
    case bitFlip
    /// A node is down for so long that the other nodes compact their logs.
    case absence
    /// The sender or the receiver of a snapshot crashes during the transfer.
    case snapshotCrash
    /// A range gets a new replica set.
    case members
    /// A bit of a Raft log is flipped permanently, so the node must retire its replicas.
    case damage
    /// For a while, replicas move between the workers of their nodes.
    case homeMove
    /// A process crashes while one of its replicas is moving between workers.
    case homeMoveCrash
}

/// The parameters of a run, derived from its seed: the cluster size and the fault schedule.
package struct ClusterPlan: Sendable {
    package var seed: UInt64
    package var nodes: Int
    var workers: Int
    var ranges: Int
    var keys: Int
    /// The initial number of replicas of each range. Other nodes may get replicas later.
    var voters: Int
    /// The number of steps with traffic and faults.
    var steps: Int
    /// How many times each worker proposes commands per 100 steps.
    var load: Int
    /// Whether ranges are verified during the faults, and a divergence is injected at the end.
    var verifies: Bool { seed % 2 == 1 }
    /// Whether some commands are large for the nodes, whose memory has room for few of them.
    let hasLargeEntries: Bool
    package var faults: [ClusterFault]
    /// The fault schedule, sorted by step.
    var events: [(step: Int, fault: ClusterFault)] = []

    package init(seed: UInt64, nodes: Int? = nil, hasLargeEntries: Bool = false) {
        self.hasLargeEntries = hasLargeEntries
        var random = SeededRandom(seed: seed)
        self.seed = seed
        // Always draw the number, so that passing `nodes` does not change the random sequence.
        let drawn = [1, 3, 3, 3, 5][random.below(5)]
        self.nodes = nodes ?? drawn
        workers = 1 + random.below(3)
        ranges = 1 + random.below(4)
        keys = 20 + random.below(30)
        voters = self.nodes == 5 && random.chance(percent: 60) ? 3 : self.nodes
        steps = 800 + random.below(1_500)
        load = 2 + random.below(25)
        let isAlone = self.nodes == 1
        let hasSeveralWorkers = workers > 1
        let possible = ClusterFault.allCases.filter { fault in
            switch fault {
            case .partition, .deafness, .loss, .absence, .snapshotCrash, .members, .damage:
                !isAlone
            case .crash, .powerCut, .restarts, .pause, .slowDisk, .clockStep, .split, .bitFlip: true
            case .homeMove, .homeMoveCrash: hasSeveralWorkers
            }
        }
        faults = possible.filter { _ in random.chance(percent: 60) }
        // Without an absent node there may be no snapshot to interrupt.
        if faults.contains(.snapshotCrash), !faults.contains(.absence) { faults.append(.absence) }
        for fault in faults {
            // At most one log is corrupted. Two nodes that lose Raft state could be more than a
            // minority.
            for _ in 0...random.below(fault == .damage ? 1 : 4) {
                events.append((100 + random.below(steps - 200), fault))
            }
        }
        events.sort { ($0.step, $0.fault.rawValue) < ($1.step, $1.fault.rawValue) }
    }
}

/// The counters and failures of one `ClusterRun`.
package struct ClusterReport: Sendable {
    package var plan: ClusterPlan
    package var counts: [ClusterFault: Int] = [:]
    package var acknowledged = 0
    package var unknown = 0
    package var answered = 0
    package var elections = 0
    package var checkpoints = 0
    package var tornWrites = 0
    /// The number of replicas that were installed from a snapshot, and that nodes had to retire.
    package var snapshots = 0
    package var retired = 0
    /// The number of replicas that were opened on another worker of their node.
    package var homeMoves = 0
    /// The number of crashes during a snapshot, by phase.
    package var moments: [SnapshotMoment: Int] = [:]
    package var compared = 0
    /// The number of steps from the end of all faults until the cluster converged.
    package var healedAfter = 0
    package var failures: [String] = []

    package init(plan: ClusterPlan) { self.plan = plan }

    /// The snapshot phases in which processes crashed, as text.
    package var momentsText: String {
        let found = SnapshotMoment.allCases.compactMap { moment in
            moments[moment].map { "\(moment.rawValue) \($0)" }
        }
        return found.isEmpty ? "" : "; snapshots interrupted: " + found.joined(separator: ", ")
    }

    /// A one-line summary that begins with the command to replay the run, followed by the first
    /// failures.
    package var text: String {
        let injected = plan.faults.map { "\($0.rawValue) \(counts[$0] ?? 0)" }
        let head =
            "simulate-ranges \(plan.hasLargeEntries ? "large " : "")"
            + "\(plan.seed) 1 \(plan.nodes): \(acknowledged) acknowledged, "
            + "\(unknown) unknown, \(answered) answered, \(elections) elections, "
            + "\(checkpoints) checkpoints, \(tornWrites) torn writes, \(snapshots) snapshots, "
            + "\(retired) replicas retired, \(homeMoves) moved, \(compared) comparisons, "
            + "healed after \(healedAfter) ms; " + injected.joined(separator: ", ") + momentsText
        return ([head] + failures.prefix(8).map { "  FAILED: \($0)" }).joined(separator: "\n")
    }
}
