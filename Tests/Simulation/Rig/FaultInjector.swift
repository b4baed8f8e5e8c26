import Base
import Broker
import KV
import RangeSimulation

/// A fault of a cluster's nodes. The raw value is its name in the report.
enum NodeFault: String, CaseIterable {
    /// A process is killed or loses power, then restarts from its disk.
    case crash = "crashes"
    /// Like `crash`, but after the node has started to transfer its leaderships.
    case shutdown = "shutdowns"
    /// No traffic passes between a minority and the other nodes.
    case partition = "partitions"
    /// Traffic is blocked in one direction only, either from or to a minority.
    case oneWayPartition = "one-way partitions"
    /// A partition in which one node reaches both sides.
    case bridgedPartition = "bridged partitions"
    /// One direction of one link is blocked.
    case brokenLink = "broken links"
    /// Two splits of one range are requested at once, and a node crashes at one of the steps.
    case splitCrash = "crashes in a split"
    case pause = "pauses"
    case slowLinks = "slow links"
    case rollingRestart = "rolling restarts"
    /// A node fails permanently and is removed. A node with an empty disk and a new ID joins.
    case replacement = "replacements"
    /// A store gets another number of voters, often during a crash, and then its usual number.
    case voterChange = "voter changes"
    case frontsCrash = "crashes of all front nodes"
    /// A front node is killed again and again, at any point of its start.
    case frontRestarts = "restart loops"
    /// A node changes between `full` and `store`, or trades its role with a front node.
    case roleChange = "role changes"
    /// Like `frontRestarts`, for any node.
    case crashLoop = "crash loops"
    /// Injected together with any other fault, like the following ones.
    case slowDisk = "slow disks"
    case stallingDisk = "stalling disks"
    case fullDisk = "full disks"
    case clockJump = "clock jumps"
}

/// Injects faults into the nodes of a rig, one at a time. The next fault starts when all nodes
/// serve clients again.
///
/// Each fault is a short script of actions. Most affect a minority of the nodes, which may be a
/// majority of a range's voters. Only one node at a time loses its disk. Owned by a
/// `SimulationRun`, which checks the results.
final class FaultInjector {
    /// The changes that the checkers must be notified of.
    enum Change {
        case separated
        case healed
        /// A crashed node has restarted.
        case returned
    }

    private enum Action {
        case wait(steps: Int)
        case beginShutdown(Int)
        case kill(Int)
        case split
        /// Crashes the first node that reaches this step, and restarts it later.
        case killInSplit(SplitStep)
        case revive(Int)
        case sever(Set<Rig.Direction>)
        case pause([Int])
        case slow([Int], Duration)
        case slowDisk(Int, Duration)
        /// The disk stalls for this long, works for as long, and so on. Zero ends that.
        case stallDisk(Int, Duration)
        case fillDisk(Int, isFull: Bool)
        case heal
        case remove(NodeID)
        case join(Int)
        case setVoters(StoreKind, Int)
        case setRole(Int, NodeRole)
        case awaitServing
        /// Waits until every range has its full number of voters, and this node is not among them.
        case awaitPlacement(without: NodeID)
    }

    private static let faults: [NodeFault] = [
        .splitCrash, .splitCrash, .crash, .crash, .crash, .shutdown, .shutdown, .partition,
        .partition, .partition,
        .oneWayPartition, .oneWayPartition, .bridgedPartition, .bridgedPartition, .pause, .pause,
        .slowLinks, .rollingRestart, .replacement, .voterChange, .voterChange, .brokenLink,
        .crashLoop,
    ]
    private static let roleFaults: [NodeFault] = [
        .frontsCrash, .frontRestarts, .roleChange, .roleChange,
    ]
    /// The longest duration of a fault. The duration is random, so some faults end before any node
    /// detects them.
    private static let faultStepsMax = 4_000
    private static let handOverStepsMax = 500
    /// The number of steps between retries of a request to the cluster.
    private static let repeatSteps = 100
    private static let latencyMillisecondsMax = 250
    private static let stallMillisecondsMax = 3_000
    private static let jumpMillisecondsMax = 600_000

    private let rig: Rig
    private let admin: RigAdminClient
    private let restSteps: Int
    private var random: SeededRandom
    private var script: [Action]
    /// The number of steps for which the script's first action has been attempted.
    private var tried = 0
    /// The last request to change a number of voters.
    private var votersRequest: (ticket: UInt64, worker: Int, restarts: Int)?
    private(set) var counts: [NodeFault: Int] = [:]
    /// The number of faults that affected several nodes at once.
    private(set) var multipleCount = 0
    /// The actions performed, with their steps, for the report of a failed run. Nodes are numbered
    /// from 0.
    private(set) var history: [String] = []

    init(_ rig: Rig, _ admin: RigAdminClient, restSteps: Int, seed: UInt64) {
        self.rig = rig
        self.admin = admin
        self.restSteps = restSteps
        random = SeededRandom(seed: seed)
        script = restSteps > 0 ? [.wait(steps: restSteps)] : []
    }

    var isSettled: Bool { script.isEmpty }

    var pendingWork: [String] { script.prefix(1).map { "nodes: \($0)" } }

    /// Advances the current fault by one step. In the quiet phase, the last fault is finished
    /// without its waits.
    func act(_ step: Int, isQuiet: Bool, tell: (Change) -> Void) {
        for node in rig.reviveEnded() { history.append("\(step) fenced(\(node))") }
        if script.isEmpty, !isQuiet { plan(step) }
        // Over the slowest links no lease arrives in time, so a restarted node would never serve.
        if isQuiet, !rig.latencies.isEmpty { script.insert(.heal, at: 0) }
        while let action = script.first {
            guard carryOut(action, isQuiet: isQuiet, tell) else { return tried += 1 }
            switch action {
            case .wait, .awaitServing: break
            case .split, .killInSplit: history.append("\(step) \(action)")
            case .sever(let ways):
                history.append("\(step) sever \(ways.map { "\($0.from)>\($0.to)" }.sorted())")
            case .beginShutdown, .kill, .revive, .pause, .slow, .heal, .remove, .join,
                .awaitPlacement, .setVoters, .setRole, .slowDisk, .stallDisk, .fillDisk:
                history.append("\(step) \(action)")
            }
            script.removeFirst()
            tried = 0
        }
    }

    // MARK: Planning

    private func plan(_ step: Int) {
        let faults = rig.roles != nil && random.chance(percent: 45) ? Self.roleFaults : Self.faults
        let fault = faults[random.below(faults.count)]
        let nodes = (0..<rig.options.nodes).shuffled(using: &random)
        let isSingle = fault == .rollingRestart || fault == .replacement
        let count = isSingle ? 1 : 1 + random.below((nodes.count - 1) / 2)
        counts[fault, default: 0] += 1
        if count > 1 { multipleCount += 1 }
        if random.chance(percent: 20) { setClock(step) }
        script = actions(of: fault, Array(nodes[..<count]), Array(nodes[count...]))
        // Change leaders while a replica that still holds its leases lags behind.
        if fault == .shutdown || fault == .rollingRestart, random.chance(percent: 40) {
            counts[.slowLinks, default: 0] += 1
            script = [.slow([nodes[count]], latency())] + script + [.heal]
        }
        addDiskFault(on: nodes[random.below(2)])
        script += [.wait(steps: restSteps), .awaitServing]
    }

    /// Surrounds half of the scripts with a fault of the node's disk.
    private func addDiskFault(on node: Int) {
        let fault: (kind: NodeFault, begin: Action, end: Action)
        switch random.below(8) {
        case 0, 1: fault = (.slowDisk, .slowDisk(node, latency()), .slowDisk(node, .zero))
        case 2:
            let length = Duration.milliseconds(100 + random.below(Self.stallMillisecondsMax))
            fault = (.stallingDisk, .stallDisk(node, length), .stallDisk(node, .zero))
        case 3: fault = (.fullDisk, .fillDisk(node, isFull: true), .fillDisk(node, isFull: false))
        default: return
        }
        counts[fault.kind, default: 0] += 1
        // The free space is measured once a second.
        let steps = fault.kind == .fullDisk ? 1_300 : 300
        script = [fault.begin, .wait(steps: steps)] + script + [fault.end]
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
        case .splitCrash:
            return [
                .split, .killInSplit(SplitStep.allCases[random.below(SplitStep.allCases.count)]),
            ]
        case .shutdown: return few.map(Action.beginShutdown) + [handOver] + crash
        case .partition, .bridgedPartition:
            let far = fault == .partition ? others : Array(others.dropFirst())
            return [.sever(ways(few, far).union(ways(far, few))), wait, .heal]
        case .oneWayPartition:
            let cut = random.chance(percent: 50) ? ways(few, others) : ways(others, few)
            return [.sever(cut), wait, .heal]
        case .brokenLink: return [.sever(ways([few[0]], [others[0]])), wait, .heal]
        case .pause: return [.pause(random.chance(percent: 30) ? others : few), wait, .heal]
        case .slowLinks: return [.slow(few, latency()), wait, .heal]
        case .rollingRestart:
            return (few + others).flatMap { node -> [Action] in
                [.beginShutdown(node), handOver, .kill(node), .revive(node), .awaitServing]
            }
        case .replacement:
            if rig.roles?.configured[few[0]] == .front { return crash }
            let old = rig.id(of: few[0])
            let change = [Action.remove(old), .join(few[0])].shuffled(using: &random)
            return [.kill(few[0])] + change + [.awaitPlacement(without: old)]
        case .voterChange:
            return voterChange(during: [handOver] + (random.chance(percent: 60) ? crash : []))
        case .frontsCrash:
            let fronts = rig.roles?.fronts ?? []
            return fronts.map(Action.kill) + [wait] + fronts.map(Action.revive)
        case .frontRestarts:
            guard let node = rig.roles?.fronts.randomElement(using: &random) else { return [] }
            return crashLoop(of: node)
        case .crashLoop: return crashLoop(of: few[0])
        case .roleChange: return roleChange()
        case .clockJump, .slowDisk, .stallingDisk, .fullDisk: return []
        }
    }

    private func crashLoop(of node: Int) -> [Action] {
        (0..<5).flatMap { _ -> [Action] in
            [.kill(node), .revive(node), .wait(steps: random.below(2 * Self.handOverStepsMax))]
        }
    }

    private var storingCount: Int { rig.roles?.storing.count ?? rig.options.nodes }

    private func roleChange() -> [Action] {
        guard let roles = rig.roles, let front = roles.fronts.randomElement(using: &random),
            let node = roles.storing.randomElement(using: &random)
        else { return [] }
        let other: NodeRole = roles.configured[node] == .full ? .store : .full
        if random.chance(percent: 20) { return restart(node, as: other) }
        let changes = [restart(node, as: .front), restart(front, as: other)]
        return changes.shuffled(using: &random).flatMap { $0 }
            + [.awaitPlacement(without: rig.id(of: node))]
    }

    private func restart(_ node: Int, as role: NodeRole) -> [Action] {
        var actions: [Action] = [.kill(node), .setRole(node, role), .revive(node)]
        if role == .front, random.chance(percent: 50) {
            let victim = random.chance(percent: 50) ? node : rig.roles?.storing.first ?? node
            let steps = random.below(2 * Self.handOverStepsMax)
            actions += [.wait(steps: steps), .kill(victim), .revive(victim)]
        }
        return actions + [.awaitServing]
    }

    /// The usual number is restored, because a replacement could destroy a range's only voter.
    private func voterChange(during actions: [Action]) -> [Action] {
        let store = StoreKind.allCases[random.below(StoreKind.allCases.count)]
        let usual = Placement.voterCount(storingCount, votersMax: rig.options.votersMax)
        let others = [1, 3, 5, 7].filter { $0 != usual && $0 <= storingCount }
        guard let count = others.randomElement(using: &random) else { return actions }
        return [.setVoters(store, count)] + actions
            + [.setVoters(store, usual), .awaitPlacement(without: NodeID(0))]
    }

    private func latency() -> Duration {
        .milliseconds(2 + random.below(Self.latencyMillisecondsMax))
    }

    private func ways(_ senders: [Int], _ receivers: [Int]) -> Set<Rig.Direction> {
        Set(senders.flatMap { from in receivers.map { Rig.Direction(from: from, to: $0) } })
    }

    // MARK: Acting

    /// Performs the action. Returns false if it must be retried in the next step.
    private func carryOut(_ action: Action, isQuiet: Bool, _ tell: (Change) -> Void) -> Bool {
        switch action {
        case .wait(let steps): return isQuiet || tried >= steps
        case .split: return isQuiet || splitTwice() || tried >= Self.repeatSteps
        case .killInSplit(let step): return isQuiet || kill(at: step) || tried >= Self.repeatSteps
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
        case .slowDisk(let node, let time): rig.disks[node].syncTime = time
        case .stallDisk(let node, let length):
            rig.disks[node].stalls =
                length == .zero
                ? nil : StallCycle(start: rig.now, length: length, period: length * 2)
        case .fillDisk(let node, let isFull): rig.disks[node].isFull = isFull
        case .heal:
            (rig.severed, rig.paused, rig.latencies) = ([], [], [:])
            tell(.healed)
        case .remove(let id): return tried % Self.repeatSteps == 0 && remove(id)
        case .join(let node): return tried % Self.repeatSteps == 0 && rig.replace(node)
        case .setVoters(let store, let count):
            return tried % Self.repeatSteps == 0 && setVoters(of: store, to: count)
        case .setRole(let node, let role): rig.roles?.configured[node] = role
        case .awaitServing: return (0..<rig.options.nodes).allSatisfy(rig.isServing)
        case .awaitPlacement(let id): return tried % Self.repeatSteps == 0 && isPlaced(without: id)
        }
        return true
    }

    /// Requests two splits of a random range. Returns whether the first was accepted.
    private func splitTwice() -> Bool {
        let hosts = rig.rigWorkers.map(\.worker.host)
        for host in hosts { host.splitStepsPerTurn = 2 }
        let worker = random.below(hosts.count)
        guard rig.isServing(worker / rig.options.workers),
            let range = hosts[worker].ranges.randomElement(using: &random)
        else { return false }
        return hosts[worker].requestTwoSplits(of: range)
    }

    private func kill(at step: SplitStep) -> Bool {
        let worker = rig.rigWorkers.firstIndex { $0.worker.host.splitSteps.contains(step) }
        guard let node = worker.map({ $0 / rig.options.workers }) else { return false }
        rig.kill(node, losesPower: random.chance(percent: 50))
        history.append("kill(\(node))")
        script.insert(
            contentsOf: [.wait(steps: random.below(Self.faultStepsMax)), .revive(node)], at: 1)
        return true
    }

    /// Repeats the removal request, as an operator would, until the cluster has declared the node
    /// dead and removed it.
    private func remove(_ id: NodeID) -> Bool {
        let worker = random.below(rig.rigWorkers.count)
        guard rig.isServing(worker / rig.options.workers) else { return false }
        if rig.rigWorkers[worker].worker.host.nodeRegistry[id]?.standing == .gone { return true }
        _ = admin.post(.nodeRemove(id), to: worker)
        return false
    }

    /// Repeats the request until every node has the new number.
    private func setVoters(of store: StoreKind, to count: Int) -> Bool {
        if rig.rigWorkers.allSatisfy({ $0.worker.host.nodeRegistry.voters(of: store) == count }) {
            return true
        }
        let worker = random.below(rig.rigWorkers.count)
        // A delayed duplicate could undo the next change, so only one request is open at a time.
        if let open = votersRequest, rig.restartCount(of: open.worker) == open.restarts,
            admin.responses(open.ticket).isEmpty
        {
            return false
        }
        guard rig.isServing(worker / rig.options.workers) else { return false }
        let ticket = admin.post(.setVoters(store, count), to: worker)
        votersRequest = (ticket, worker, rig.restartCount(of: worker))
        return false
    }

    private func isPlaced(without id: NodeID) -> Bool {
        let count = Placement.voterCount(storingCount, votersMax: rig.options.votersMax)
        return rig.rigWorkers.allSatisfy { rigWorker in
            rigWorker.worker.host.ranges.allSatisfy {
                $0.voters.count == count && !$0.voters.contains(id)
            }
        }
    }
}
