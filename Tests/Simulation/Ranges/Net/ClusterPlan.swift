import Base
import KV

/// What befalls a cluster. A run that was to have one of these and had none fails.
package enum ClusterFault: String, CaseIterable, Sendable {
    /// A process ends at once; what it has written stays.
    case crash
    /// The power fails, perhaps in the middle of a write.
    case powerCut
    /// Processes end and start again at once, one after the other, also in the middle of elections.
    case restarts
    /// Two groups of nodes do not hear each other.
    case partition
    /// One node does not hear another, which hears it.
    case deafness
    /// Messages between machines of consensus get lost, come twice and late.
    case loss
    /// A process stands still, and goes on.
    case pause
    /// A disk takes long to sync.
    case slowDisk
    /// A wall clock is set.
    case clockStep
    /// A range is cut in two.
    case split
    /// A bit of a log changes while its node is down.
    case bitFlip
    /// A node is away for so long that the others have cut their logs.
    case absence
    /// A process ends in the middle of a snapshot, on either side.
    case snapshotCrash
    /// Other nodes are to replicate a range.
    case members
    /// A bit of a log changes and stays so: the node has to give up its replicas.
    case damage
}

/// The shape of a run, from its seed: how large the cluster is, what befalls it, and when.
package struct ClusterPlan: Sendable {
    package var seed: UInt64
    package var nodes: Int
    var workers: Int
    var ranges: Int
    var keys: Int
    /// Nodes that replicate each range at first; the others may come to.
    var voters: Int
    /// Steps with traffic and faults.
    var steps: Int
    /// Commands of a worker in a hundred steps.
    var load: Int
    package var faults: [ClusterFault]
    /// By step, rising.
    var events: [(step: Int, fault: ClusterFault)] = []

    package init(seed: UInt64, nodes: Int? = nil) {
        var random = SeededRandom(seed: seed)
        self.seed = seed
        // Drawn in any case: a run that is told its nodes is the same as one that is not.
        let drawn = [1, 3, 3, 3, 5][random.below(5)]
        self.nodes = nodes ?? drawn
        workers = 1 + random.below(3)
        ranges = 1 + random.below(4)
        keys = 20 + random.below(30)
        voters = self.nodes == 5 && random.chance(percent: 60) ? 3 : self.nodes
        steps = 800 + random.below(1_500)
        load = 2 + random.below(25)
        let isAlone = self.nodes == 1
        let possible = ClusterFault.allCases.filter { fault in
            switch fault {
            case .partition, .deafness, .loss, .absence, .snapshotCrash, .members, .damage:
                !isAlone
            case .crash, .powerCut, .restarts, .pause, .slowDisk, .clockStep, .split, .bitFlip: true
            }
        }
        faults = possible.filter { _ in random.chance(percent: 60) }
        // Without somebody who was away there may be no snapshot to disturb.
        if faults.contains(.snapshotCrash), !faults.contains(.absence) { faults.append(.absence) }
        for fault in faults {
            // A second node that forgets what it promised would be more than a minority.
            for _ in 0...random.below(fault == .damage ? 1 : 4) {
                events.append((100 + random.below(steps - 200), fault))
            }
        }
        events.sort { ($0.step, $0.fault.rawValue) < ($1.step, $1.fault.rawValue) }
    }
}

/// What a run did, and what went wrong.
package struct ClusterReport: Sendable {
    package var plan: ClusterPlan
    package var counts: [ClusterFault: Int] = [:]
    package var acknowledged = 0
    package var unknown = 0
    package var answered = 0
    package var elections = 0
    package var checkpoints = 0
    package var tornWrites = 0
    /// Replicas that came as a snapshot, and that nodes had to give up.
    package var snapshots = 0
    package var retired = 0
    /// Processes that ended in the middle of a snapshot, by where it was.
    package var moments: [SnapshotMoment: Int] = [:]
    package var compared = 0
    /// Steps from the end of all faults until everything had ended well.
    package var healedAfter = 0
    package var failures: [String] = []

    package init(plan: ClusterPlan) { self.plan = plan }

    /// Where snapshots were when a process ended.
    package var momentsText: String {
        let found = SnapshotMoment.allCases.compactMap { moment in
            moments[moment].map { "\(moment.rawValue) \($0)" }
        }
        return found.isEmpty ? "" : "; snapshots interrupted: " + found.joined(separator: ", ")
    }

    /// One line, which begins with the command that does the same again.
    package var text: String {
        let befallen = plan.faults.map { "\($0.rawValue) \(counts[$0] ?? 0)" }
        let head =
            "simulate-ranges \(plan.seed) 1 \(plan.nodes): \(acknowledged) acknowledged, "
            + "\(unknown) unknown, \(answered) answered, \(elections) elections, "
            + "\(checkpoints) checkpoints, \(tornWrites) torn writes, \(snapshots) snapshots, "
            + "\(retired) replicas retired, \(compared) comparisons, "
            + "healed after \(healedAfter) ms; " + befallen.joined(separator: ", ") + momentsText
        return ([head] + failures.prefix(8).map { "  FAILED: \($0)" }).joined(separator: "\n")
    }
}
