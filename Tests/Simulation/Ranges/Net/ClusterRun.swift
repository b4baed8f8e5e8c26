import Base
import KV

/// One run of the range simulator: traffic and faults first, then a healed cluster that must
/// complete all pending work.
///
/// The workload, the fault injection and the checkers are independent of each other.
package final class ClusterRun {
    private let plan: ClusterPlan
    private let net: ClusterNet
    private let workload: ClusterWorkload
    private var check = ReplicaCheck()
    private var random: SeededRandom
    private var report: ClusterReport
    /// The actions that heal faults, each with the step in which it runs.
    private var healActions: [(step: Int, apply: (ClusterNet) -> Void)] = []
    private var events: ArraySlice<(step: Int, fault: ClusterFault)>
    /// The step in which all faults are healed.
    private var end: Int
    /// The tokens of the commands that were proposed after healing.
    private var last: [UInt64] = []
    /// The snapshot phases in which a process is to be crashed.
    private var crashPoints: [SnapshotMoment] = []
    /// The step of a split in which a process is to be crashed.
    private var splitCrashPoint: SplitStep?
    private var members: MembersDriver
    private var homeMover: HomeMover
    private var barriers = BarrierCheck()
    /// The step until which replicas are moved between workers.
    private var homesMoveUntil = 0
    /// Whether a divergence has been injected.
    private var hasDiverged = false
    /// The phases of a move in which a process is to be crashed.
    private var moveCrashPoints: [HomeMovePhase] = []
    /// The process of each node in the previous step, used to detect processes that have exited.
    private var processes: [NodeID: NodeProcess] = [:]

    private var trace: ClusterTrace?

    /// `tell` receives a trace line for every state change of a replica.
    package init(_ plan: ClusterPlan, tell: ((String) -> Void)? = nil) {
        self.plan = plan
        trace = tell.map { ClusterTrace(write: $0) }
        var random = SeededRandom(seed: plan.seed ^ 0xFA17)
        net = ClusterNet(
            nodes: plan.nodes, voters: plan.voters, workers: plan.workers, ranges: plan.ranges,
            seed: random.next(), hasLargeEntries: plan.hasLargeEntries)
        // If a node will lose its Raft state, the other nodes must form a quorum without it.
        members = MembersDriver(
            nodes: net.nodes.map(\.id), voterCountMin: plan.faults.contains(.damage) ? 3 : 1,
            seed: random.next())
        workload = ClusterWorkload(keys: plan.keys, seed: random.next())
        homeMover = HomeMover(seed: plan.seed ^ 0x403E)
        report = ClusterReport(plan: plan)
        events = plan.events[...]
        end = plan.steps
        for node in net.nodes {
            node.nanosecondsPerStep = 950_000 + random.below(100_001)
            node.layerBytesMax = 256 << random.below(6)
            node.logMemoryMax = 1_024 << random.below(5)
            if plan.verifies { node.verifyInterval = .milliseconds(250) }
        }
        self.random = random
    }

    package func run() -> ClusterReport {
        while net.step < end {
            work()
            disturb()
            turn()
        }
        heal()
        finish()
        if plan.verifies, plan.nodes > 2, !hasFailed { divergeAndRepair() }
        if plan.nodes > 2, !hasFailed { endWithout(net.nodes[random.below(plan.nodes)]) }
        check(atEnd: last)
        report.failures = net.faults + check.faults + workload.faults + report.failures
        report.failures += barriers.faults
        report.acknowledged = workload.done.count
        report.unknown = workload.unknownCount
        report.answered = workload.answeredCount
        report.elections = check.electionCount
        report.compared = check.comparedCount
        report.tornWrites = net.nodes.reduce(0) { $0 + $1.tornWrites }
        for fault in plan.faults where report.counts[fault] ?? 0 == 0 {
            report.failures.append("no \(fault.rawValue), although it was planned")
        }
        if report.checkpoints == 0 { report.failures.append("no checkpoint") }
        if report.acknowledged == 0 { report.failures.append("nothing was acknowledged") }
        if report.answered == 0 { report.failures.append("no query got a response") }
        return report
    }

    private func turn() {
        net.turn()
        trace?.look(at: net)
        crashAtSnapshotMoment()
        crashInSplit()
        moveHomes()
        barriers.look(at: net)
        if net.step % 20 == 0 { members.drive(net) }
        for node in net.nodes {
            if let ended = processes[node.id], ended !== node.process { recordExit(ended) }
            processes[node.id] = node.process
            for worker in node.process?.workers ?? [] { workload.take(from: worker) }
            if random.chance(percent: 5) { check.look(at: node) }
        }
    }

    private func recordExit(_ process: NodeProcess) {
        workload.forget(process)
        count(process)
    }

    private func count(_ process: NodeProcess) {
        for worker in process.workers {
            report.checkpoints += Int(worker.host.metrics.checkpoints)
            report.homeMoves += Int(worker.host.metrics.homeMoves)
            let counters = worker.host.verificationCounters
            if !hasDiverged, counters.hasFaults {
                report.failures.append("verification found a fault in equal replicas")
            }
        }
        report.counts[.split, default: 0] += Self.splits(of: process)
        report.snapshots += Int(process.consensus.metrics.snapshotsInstalled)
        report.retired += Int(process.consensus.replicasRetired)
        if process.damagedFrames > 0 {
            report.failures.append("\(process.damagedFrames) frames could not be parsed")
        }
    }

    private static func splits(of process: NodeProcess) -> Int {
        process.workers.reduce(0) { $0 + Int($1.host.metrics.splits) }
    }

    private var splitCount: Int {
        net.nodes.reduce(report.counts[.split] ?? 0) { sum, node in
            sum + (node.process.map { Self.splits(of: $0) } ?? 0)
        }
    }

    private func work() {
        for node in net.alive where node.pausedUntil <= net.step {
            for worker in node.process?.workers ?? [] {
                if random.below(100) < plan.load {
                    for _ in 0...random.below(4) { workload.propose(node, worker) }
                }
                if random.chance(percent: 3) { workload.ask(node, worker) }
            }
        }
    }

    // MARK: Faults

    private func disturb() {
        let due = healActions.filter { $0.step <= net.step }
        healActions.removeAll { $0.step <= net.step }
        for healAction in due { healAction.apply(net) }
        while let event = events.first, event.step <= net.step {
            events.removeFirst()
            if cause(event.fault) {
                if event.fault != .split { report.counts[event.fault, default: 0] += 1 }
            } else if net.step < plan.steps + 15_000 {
                // The fault cannot be injected now. Retry later.
                let later = (step: net.step + 20, fault: event.fault)
                end = max(end, later.step + 100)
                events.insert(
                    later, at: events.firstIndex { $0.step > later.step } ?? events.endIndex)
            }
        }
    }

    private func later(_ span: ClosedRange<Int>, _ apply: @escaping (ClusterNet) -> Void) {
        let wait = span.lowerBound + random.below(span.count)
        healActions.append((net.step + wait, apply))
    }

    /// Injects the fault. Returns false if it has no possible target at the moment.
    private func cause(_ fault: ClusterFault) -> Bool {
        guard let node = net.alive.randomElement(using: &random) else { return false }
        trace?.note(net.step, "\(fault.rawValue) \(node.id.rawValue)")
        switch fault {
        case .crash: stop(node, losesPower: false)
        case .powerCut: cutPower(of: node)
        case .restarts: restartOften()
        case .partition: part()
        case .deafness:
            guard let other = net.nodes.filter({ $0 !== node }).randomElement(using: &random)
            else { return false }
            net.network.part(node.id, from: other.id)
            later(100...1_500) { $0.network.join(node.id, with: other.id) }
        case .loss:
            net.network.lossPercent = 5 + random.below(30)
            net.network.repeatPercent = random.below(30)
            net.network.delayMax = 1 + random.below(30)
            later(200...1_500) { $0.calm() }
        case .pause: node.pausedUntil = net.step + 50 + random.below(600)
        case .slowDisk:
            node.syncLatency = 10 + random.below(150)
            later(100...1_000) { _ in node.syncLatency = 1 }
        case .clockStep: node.setWallClock(by: random.below(4_000) - 2_000)
        case .split: return splitAndMaybeCrash()
        case .bitFlip: return flip(node)
        case .absence:
            node.stop(losesPower: random.chance(percent: 30))
            // The amount of traffic in this time is random, but it is substantial.
            later(1_000...2_500) { net in if node.process == nil { net.start(node) } }
            end = max(end, net.step + 3_000)
        case .snapshotCrash:
            crashPoints.append(SnapshotMoment.allCases[random.below(SnapshotMoment.allCases.count)])
        case .members: return members.change(net)
        case .damage: return damage(node)
        case .homeMove: homesMoveUntil = net.step + 200 + random.below(600)
        case .homeMoveCrash:
            homesMoveUntil = max(homesMoveUntil, net.step + 200)
            moveCrashPoints.append(
                HomeMovePhase.allCases[random.below(HomeMovePhase.allCases.count)])
        }
        return true
    }

    /// Starts a move now and then, and crashes a process that has reached the first phase in
    /// `moveCrashPoints`.
    private func moveHomes() {
        guard net.step < homesMoveUntil else { return }
        let workers = net.alive.flatMap { $0.process?.workers ?? [] }
        if let chosen = homeMover.chooseWorker(of: workers.count, every: 15) {
            homeMover.moveReplica(of: workers[chosen].host)
        }
        guard let phase = moveCrashPoints.first else { return }
        for node in net.alive
        where node.process?.workers.flatMap(\.host.homeMovePhases).contains(phase) == true {
            moveCrashPoints.removeFirst()
            return stop(node, losesPower: random.chance(percent: 50))
        }
    }

    /// Crashes a process that has reached the first snapshot phase in `crashPoints`.
    private func crashAtSnapshotMoment() {
        guard let crashPoint = crashPoints.first else { return }
        for node in net.alive where node.process?.snapshotMoments.contains(crashPoint) == true {
            crashPoints.removeFirst()
            report.moments[crashPoint, default: 0] += 1
            return stop(node, losesPower: random.chance(percent: 50))
        }
    }

    private func crashInSplit() {
        guard let step = splitCrashPoint else { return }
        for node in net.alive
        where node.process?.workers.contains(where: { $0.host.splitSteps.contains(step) }) == true {
            splitCrashPoint = nil
            return stop(node, losesPower: random.chance(percent: 50))
        }
    }

    private func stop(_ node: SimulatedNode, losesPower: Bool) {
        node.stop(losesPower: losesPower)
        later(20...900) { net in if node.process == nil { net.start(node) } }
    }

    private func cutPower(of node: SimulatedNode) {
        // Cut the power of all nodes now, of this node now, or of this node during one of its next
        // disk operations.
        switch random.below(4) {
        case 0: for node in net.alive { stop(node, losesPower: true) }
        case 1: stop(node, losesPower: true)
        default:
            node.disk.operationsUntilCrash = 1 + random.below(6)
            later(300...900) { net in
                node.disk.operationsUntilCrash = nil
                if node.process == nil { net.start(node) }
            }
        }
    }

    private func restartOften() {
        for turn in 1...10 + random.below(20) {
            guard let node = net.nodes.randomElement(using: &random) else { return }
            let losesPower = random.chance(percent: 50)
            healActions.append(
                (
                    net.step + turn * (5 + random.below(25)),
                    { net in
                        guard node.process != nil else { return }
                        node.stop(losesPower: losesPower)
                        net.start(node)
                    }
                ))
        }
    }

    private func part() {
        let isOnThisSide = net.nodes.map { _ in random.chance(percent: 50) }
        let sides = zip(net.nodes, isOnThisSide)
        var here = sides.filter(\.1).map(\.0)
        var there = sides.filter { !$0.1 }.map(\.0)
        if here.isEmpty { here.append(there.removeLast()) }
        if there.isEmpty { there.append(here.removeLast()) }
        for (left, right) in here.flatMap({ left in there.map { (left, $0) } }) {
            net.network.part(left.id, from: right.id)
            net.network.part(right.id, from: left.id)
        }
        later(200...1_500) { $0.network.joinAll() }
    }

    /// Only a split that was proposed arms a crash. A node repeats a split when it replays its log,
    /// so a crash for each failed attempt could keep the cluster without leaders for good.
    private func splitAndMaybeCrash() -> Bool {
        let crashes = plan.faults.contains(.crash) && random.chance(percent: 50)
        let step = crashes ? SplitStep.allCases.randomElement(using: &random) : nil
        guard split() else { return false }
        splitCrashPoint = step ?? splitCrashPoint
        return true
    }

    /// Proposes a split. The split is counted when it is applied.
    private func split() -> Bool {
        for node in net.alive {
            for worker in node.process?.workers ?? [] {
                let led = worker.host.ranges.filter { $0.leader == worker.address }
                if let range = led.randomElement(using: &random),
                    worker.host.requestTwoSplits(of: range)
                {
                    return true
                }
            }
        }
        return false
    }

    private func flip(_ node: SimulatedNode) -> Bool {
        // Reopen the log first, so that a torn final write is truncated.
        node.stop(losesPower: false)
        net.start(node)
        guard node.process != nil else { return false }
        node.stop(losesPower: false)
        if !node.noticesFlippedBit(&random) {
            report.failures.append("a flipped bit in the log of \(node.id) was not detected")
        }
        net.start(node)
        return true
    }

    /// Corrupts a node's log permanently, but only if the other nodes form a quorum without it.
    private func damage(_ node: SimulatedNode) -> Bool {
        guard net.alive.count == plan.nodes, members.canSpare(node, net) else { return false }
        node.stop(losesPower: false)
        let isDone = node.damageLog(&random)
        net.start(node)
        return isDone
    }

    // MARK: Healing and final checks

    private func heal() {
        healActions = []
        crashPoints = []
        splitCrashPoint = nil
        homesMoveUntil = 0
        net.network.joinAll()
        net.calm()
        for node in net.nodes {
            node.pausedUntil = 0
            node.syncLatency = 1
            node.disk.operationsUntilCrash = nil
            node.layerBytesMax = 256
            node.verifyInterval = .zero
            if node.process == nil { net.start(node) }
        }
        for _ in 0..<1_000 where isMovingHomes { turn() }
        // A range's only replica may have been on a node that was down, or between two workers.
        members.settle(net)
    }

    /// New commands from every worker must succeed within the time limit, and all replicas must
    /// converge.
    private func finish() {
        let begin = net.step
        proposeLast()
        // If a safety check has already failed, do not wait for liveness.
        let limit = begin + (hasFailed ? 0 : 20_000)
        while net.step < limit {
            for _ in 0..<50 { turn() }
            if !isFenced { net.fenceEndedEpochs() }
            // The last split proposals may have been lost with their leader.
            if plan.faults.contains(.split), splitCount == 0 {
                _ = split()
                continue
            }
            if isFenced, workload.open.isEmpty, workload.openQueryCount == 0, isSettled { break }
        }
        report.healedAfter = net.step - begin
        if net.step >= limit {
            report.failures.append(
                "\(report.healedAfter) ms after healing: \(workload.open.count) commands and "
                    + "\(workload.openQueryCount) queries are pending, "
                    + (isSettled ? "replicas are equal" : "replicas differ")
                    + (isFenced ? "" : ", fenced epochs still have lanes"))
            report.failures += members.differences(net)
        }
    }

    private func divergeAndRepair() {
        let hosts = net.alive.flatMap { $0.process?.workers.map(\.host) ?? [] }
        if hosts.contains(where: \.verificationCounters.hasFaults) { return }
        hasDiverged = true
        var verification = VerificationCheck(net) { self.turn() }
        var source = SeededRandom(seed: random.next())
        verification.divergeAndRepair(&source)
        report.failures += verification.faults
    }

    /// Stops one node of the idle cluster permanently. The other nodes must detect it and make
    /// progress.
    private func endWithout(_ node: SimulatedNode) {
        for _ in 0..<300 { turn() }
        node.stop(losesPower: false)
        proposeLast()
        let limit = net.step + 15_000
        while net.step < limit, !(workload.open.isEmpty && isSettled) { for _ in 0..<50 { turn() } }
    }

    private var hasFailed: Bool {
        !(net.faults.isEmpty && check.faults.isEmpty && workload.faults.isEmpty
            && report.failures.isEmpty)
    }

    /// Proposes commands that must succeed, because no fault is active.
    private func proposeLast() {
        for node in net.alive {
            for worker in node.process?.workers ?? [] {
                for key in 0..<8 {
                    if let token = workload.propose(node, worker, key: key) { last.append(token) }
                }
            }
        }
    }

    private func check(atEnd last: [UInt64]) {
        for token in last where workload.done[token] == nil {
            report.failures.append(
                "command \(token) was not applied after healing: \(workload.outcome(of: token))"
            )
        }
        for node in net.alive {
            check.look(at: node)
            if let process = node.process { count(process) }
        }
        if !hasFailed { workload.check(lists) }
    }

    /// Whether no range keeps a lane of an earlier node epoch.
    private var isFenced: Bool {
        net.nodes.allSatisfy { node in
            (node.process?.workers ?? []).allSatisfy { worker in
                worker.host.states.allSatisfy { $0.lanes.count <= plan.nodes * plan.workers }
            }
        }
    }

    /// Whether every range has the requested replicas, all at the same log index and without
    /// pending timers.
    private var isSettled: Bool { !isMovingHomes && members.differences(net).isEmpty }

    private var isMovingHomes: Bool {
        net.alive.contains { $0.process?.workers.contains(where: \.host.isMovingHome) == true }
    }

    private var lists: [[UInt8]: [UInt64]] {
        var all: [[UInt8]: [UInt64]] = [:]
        for worker in net.alive.flatMap({ $0.process?.workers ?? [] }) {
            for (_, machine) in ReplicaCheck.replicas(of: worker.host) {
                all.merge(machine.lists) { first, _ in first }
            }
        }
        return all
    }
}

extension ClusterNet {
    /// Resets the network to no loss, no duplication and low delay.
    func calm() {
        network.lossPercent = 0
        network.repeatPercent = 0
        network.delayMax = 3
    }
}
