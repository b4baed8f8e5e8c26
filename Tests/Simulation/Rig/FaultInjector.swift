import Base
import Broker
import KV

/// What can go wrong with the nodes of a cluster, by its name in the report.
enum NodeFault: String, CaseIterable {
    /// A process is killed, or loses its power, and comes back from its disk.
    case crash = "crashes"
    /// The same after it has begun to hand over what it leads.
    case shutdown = "shutdowns"
    /// Nothing passes between a minority and the others.
    case partition = "partitions"
    /// A minority is not heard, or does not hear.
    case oneWayPartition = "one-way partitions"
    /// A partition in which one node reaches both sides.
    case bridgedPartition = "bridged partitions"
    case pause = "pauses"
    case slowLinks = "slow links"
    case rollingRestart = "rolling restarts"
    /// A node dies for good and is removed; one with an empty disk and a new id joins.
    case replacement = "replacements"
    /// Comes together with any other.
    case clockJump = "clock jumps"
}

/// Brings one fault after the other upon the nodes of a rig: the next when all serve again.
///
/// A fault is a short script. It strikes a minority of the nodes, which may be a majority of a
/// range's voters; only a single node ever loses its disk. Owned by a run, which judges.
final class FaultInjector {
    /// What the judges must know of.
    enum Change {
        case separated
        case healed
        /// A node that was dead.
        case returned
    }

    private enum Action {
        case wait(steps: Int)
        case beginShutdown(Int)
        case kill(Int)
        case revive(Int)
        case sever(Set<Rig.Direction>)
        case pause([Int])
        case slow([Int], Duration)
        case heal
        case remove(NodeID)
        case join(Int)
        case awaitServing
        /// Until every range has all its voters, and this node is none of them.
        case awaitPlacement(without: NodeID)
    }

    private static let faults: [NodeFault] = [
        .crash, .crash, .crash, .shutdown, .shutdown, .partition, .partition, .partition,
        .oneWayPartition, .oneWayPartition, .bridgedPartition, .bridgedPartition, .pause, .pause,
        .slowLinks, .rollingRestart, .replacement,
    ]
    /// Some faults are over before anybody has noticed.
    private static let faultStepsMax = 4_000
    private static let handOverStepsMax = 500
    /// Steps until a request to the cluster is repeated.
    private static let repeatSteps = 100
    private static let latencyMillisecondsMax = 250
    private static let jumpMillisecondsMax = 600_000

    private let rig: Rig
    private let admin: RigAdminClient
    private let restSteps: Int
    private var random: SeededRandom
    private var script: [Action]
    /// Steps for which the script's first action has been tried.
    private var tried = 0
    private(set) var counts: [NodeFault: Int] = [:]
    /// Faults that struck several nodes at once.
    private(set) var multipleCount = 0
    /// What was done when, for the report of a run that fails. Nodes count from 0.
    private(set) var history: [String] = []

    init(_ rig: Rig, _ admin: RigAdminClient, restSteps: Int, seed: UInt64) {
        self.rig = rig
        self.admin = admin
        self.restSteps = restSteps
        random = SeededRandom(seed: seed)
        script = restSteps > 0 ? [.wait(steps: restSteps)] : []
    }

    var isSettled: Bool { script.isEmpty }

    var openEnds: [String] { script.prefix(1).map { "nodes: \($0)" } }

    /// In quiet steps the last fault is brought to its end without waiting.
    func act(_ step: Int, isQuiet: Bool, tell: (Change) -> Void) {
        for node in rig.reviveEnded() { history.append("\(step) fenced(\(node))") }
        if script.isEmpty, !isQuiet { plan(step) }
        // No lease arrives in time over the slowest links: a restarted node would never serve.
        if isQuiet, !rig.latencies.isEmpty { script.insert(.heal, at: 0) }
        while let action = script.first {
            guard carryOut(action, isQuiet: isQuiet, tell) else { return tried += 1 }
            switch action {
            case .wait, .awaitServing: break
            case .sever(let ways):
                history.append("\(step) sever \(ways.map { "\($0.from)>\($0.to)" }.sorted())")
            case .beginShutdown, .kill, .revive, .pause, .slow, .heal, .remove, .join,
                .awaitPlacement:
                history.append("\(step) \(action)")
            }
            script.removeFirst()
            tried = 0
        }
    }

    // MARK: Planning

    private func plan(_ step: Int) {
        let fault = Self.faults[random.below(Self.faults.count)]
        let nodes = (0..<rig.options.nodes).shuffled(using: &random)
        let isSingle = fault == .rollingRestart || fault == .replacement
        let count = isSingle ? 1 : 1 + random.below((nodes.count - 1) / 2)
        counts[fault, default: 0] += 1
        if count > 1 { multipleCount += 1 }
        if random.chance(percent: 20) { setClock(step) }
        script = actions(of: fault, Array(nodes[..<count]), Array(nodes[count...]))
        // Leaders change while a replica lags that still has its leases.
        if fault == .shutdown || fault == .rollingRestart, random.chance(percent: 40) {
            counts[.slowLinks, default: 0] += 1
            script = [.slow([nodes[count]], latency())] + script + [.heal]
        }
        script += [.wait(steps: restSteps), .awaitServing]
    }

    private func setClock(_ step: Int) {
        let node = random.below(rig.options.nodes)
        let jump = random.below(2 * Self.jumpMillisecondsMax) - Self.jumpMillisecondsMax
        rig.setClock(of: node, byMilliseconds: Int64(jump))
        counts[.clockJump, default: 0] += 1
        history.append("\(step) clock(\(node), \(jump) ms)")
    }

    private func actions(of fault: NodeFault, _ few: [Int], _ others: [Int]) -> [Action] {
        let wait = Action.wait(steps: random.below(Self.faultStepsMax))
        let handOver = Action.wait(steps: random.below(Self.handOverStepsMax))
        let crash = few.map(Action.kill) + [wait] + few.map(Action.revive)
        switch fault {
        case .crash: return crash
        case .shutdown: return few.map(Action.beginShutdown) + [handOver] + crash
        case .partition, .bridgedPartition:
            let far = fault == .partition ? others : Array(others.dropFirst())
            return [.sever(ways(few, far).union(ways(far, few))), wait, .heal]
        case .oneWayPartition:
            let cut = random.chance(percent: 50) ? ways(few, others) : ways(others, few)
            return [.sever(cut), wait, .heal]
        case .pause: return [.pause(few), wait, .heal]
        case .slowLinks: return [.slow(few, latency()), wait, .heal]
        case .rollingRestart:
            return (few + others).flatMap { node -> [Action] in
                [.beginShutdown(node), handOver, .kill(node), .revive(node), .awaitServing]
            }
        case .replacement:
            let old = rig.id(of: few[0])
            let change = [Action.remove(old), .join(few[0])].shuffled(using: &random)
            return [.kill(few[0])] + change + [.awaitPlacement(without: old)]
        case .clockJump: return []
        }
    }

    private func latency() -> Duration {
        .milliseconds(2 + random.below(Self.latencyMillisecondsMax))
    }

    private func ways(_ senders: [Int], _ receivers: [Int]) -> Set<Rig.Direction> {
        Set(senders.flatMap { from in receivers.map { Rig.Direction(from: from, to: $0) } })
    }

    // MARK: Acting

    /// False if it is to be tried again in the next step.
    private func carryOut(_ action: Action, isQuiet: Bool, _ tell: (Change) -> Void) -> Bool {
        switch action {
        case .wait(let steps): return isQuiet || tried >= steps
        case .beginShutdown(let node): rig.beginShutdown(node)
        case .kill(let node): rig.kill(node, losesPower: random.chance(percent: 50))
        case .revive(let node):
            rig.revive(node)
            tell(.returned)
        case .sever(let ways):
            rig.severed = ways
            tell(.separated)
        case .pause(let nodes):
            rig.paused = Set(nodes)
            tell(.separated)
        case .slow(let nodes, let latency):
            for node in nodes { rig.latencies[node] = latency }
            tell(.separated)
        case .heal:
            (rig.severed, rig.paused, rig.latencies) = ([], [], [:])
            tell(.healed)
        case .remove(let id): return tried % Self.repeatSteps == 0 && remove(id)
        case .join(let node): return tried % Self.repeatSteps == 0 && rig.replace(node)
        case .awaitServing: return (0..<rig.options.nodes).allSatisfy(rig.isServing)
        case .awaitPlacement(let id): return tried % Self.repeatSteps == 0 && isPlaced(without: id)
        }
        return true
    }

    /// The operator asks until the node is known to be dead, and has gone.
    private func remove(_ id: NodeID) -> Bool {
        let worker = random.below(rig.rigWorkers.count)
        guard rig.isServing(worker / rig.options.workers) else { return false }
        if rig.rigWorkers[worker].worker.host.nodeRegistry[id]?.standing == .gone { return true }
        _ = admin.post(.nodeRemove(id), to: worker)
        return false
    }

    private func isPlaced(without id: NodeID) -> Bool {
        let count = Placement.voterCount(rig.options.nodes, votersMax: rig.options.votersMax)
        return rig.rigWorkers.allSatisfy { rigWorker in
            rigWorker.worker.host.ranges.allSatisfy {
                $0.voters.count == count && !$0.voters.contains(id)
            }
        }
    }
}
