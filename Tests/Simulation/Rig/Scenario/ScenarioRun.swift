import Base
import Inbox

/// Runs one `SimulatedScenario`, and stops at the first step that has a failure.
///
/// ```
///   prepare --> load, with faults --> heal and settle --> verify --> all clients leave
///   '---------------- safety is checked throughout ----------------'
/// ```
final class ScenarioRun {
    /// A workload with its own choices and records.
    private final class Slot {
        let kind: WorkloadKind
        let name: String
        let interval: Int
        let workload: any Workload
        var random: SeededRandom
        var journal = Journal()
        var due = 0

        init(_ kind: WorkloadKind, _ world: World) {
            (self.kind, name, interval) = (kind, kind.rawValue, kind.interval)
            random = world.scenario.random(for: kind.rawValue)
            workload = kind.make(in: world, &random)
            journal.allowsDataLoss = world.scenario.allowsDataLoss
            journal.hasRestore = world.scenario.has(.restore)
        }

        init(_ visitors: Visitors, in kind: WorkloadKind, _ world: World) {
            (self.kind, name, interval) = (kind, "visitors of \(kind)", 0)
            random = world.scenario.random(for: name)
            workload = visitors
        }

        var hasVisitors: Bool { workload is Visitors }
    }

    private static let checkInterval = 200
    /// The time within which a settled cluster delivers what is owed, including postponed wills.
    private static let deliveryTime = 30_000
    /// The time within which the cluster recovers from a single fault.
    private static let recoveryTime = 20_000

    private let world: World
    private let reasons: ReasonChecker
    private let deliveries: DeliveryChecker
    private let slots: [Slot]
    /// The workloads whose tenant was deleted. Their clients go on, and are owed nothing.
    private var deleted: Set<WorkloadKind> = []
    /// The actions on tenants that have begun under load.
    private var loadedActions: Set<Fault.Kind> = []
    /// The node that has last reached each mark, and when.
    private var marks: [CoverageMark: (node: Int, time: Int)] = [:]
    private var timeline: [String] = []
    /// The workloads whose operator is busy. Each does one thing at a time.
    private var busyOperators: Set<WorkloadKind> = []
    private var openFaults = 0
    private var rangeChangeCount = 0
    private var actionCount = 0
    private var acknowledgedCount = 0
    private var owed = OwedShares()
    private var checkDue = 0
    private var hasStarted = false
    private var haveClientsLeft = false

    init(_ scenario: SimulatedScenario) {
        let world = World(scenario)
        self.world = world
        reasons = ReasonChecker(world)
        deliveries = DeliveryChecker(world)
        world.rig.deliveryChecker = deliveries
        var slots = scenario.workloads.map { Slot($0, world) }
        for kind in scenario.workloads {
            guard let visitors = Visitors(world, in: kind) else { continue }
            world.visitors[kind] = visitors
            slots.append(Slot(visitors, in: kind, world))
        }
        self.slots = slots
    }

    func workload(_ kind: WorkloadKind) -> (any Workload)? {
        slots.first { $0.kind == kind }?.workload
    }

    func record(_ mark: CoverageMark) {
        marks[mark] = (world.services.threads.runningNode ?? world.rig.runningNode, world.now)
    }

    func run() -> SimulationReport {
        var isDone = false
        world.rig.observeRefusal = reasons.judge
        world.rig.idleStepMax = .milliseconds(WorkloadKind.pace)
        world.start {
            for phase in [self.prepare, self.load, self.settle, self.verify, self.leave]
            where !self.world.isOver { phase() }
            isDone = true
        }
        while !isDone, world.failures.isEmpty { step() }
        note("stop")

        let report = SimulationReport(
            seed: world.scenario.seed,
            counts: [
                ("faults", world.history.count), ("actions", actionCount),
                ("seconds", world.now / 1_000), ("acknowledged", acknowledgedCount),
            ],
            failures: world.failures, digest: world.rig.digest, marks: reached,
            owed: owed, timeline: timeline)
        world.rig.observeRefusal = nil
        world.rig.observeAcceptance = nil
        world.services.end()
        world.rig.deliveryChecker = nil
        world.visitors = [:]
        return report
    }

    private var reached: Set<SimulationMark> {
        var traits = deliveries.reached
        for workload in world.scenario.workloads {
            traits.formUnion(world.effectiveTraits(of: workload))
        }
        return Set(marks.keys.map { SimulationMark($0) })
            .union(traits.map { SimulationMark($0) })
            .union(world.marks.map { SimulationMark($0) })
            .union(loadedActions.map { SimulationMark($0) })
    }

    /// The slots whose clients must settle, and get their messages.
    private var owedSlots: [Slot] { slots.filter { $0.hasVisitors || !deleted.contains($0.kind) } }

    private func note(_ text: String) { timeline.append("\(world.now) \(text)") }

    private func step() {
        let before = world.now
        world.rig.step()
        let nodes = 0..<world.rig.options.nodes
        world.history.recordTime(
            world.now - before, isAnyRunning: world.rig.dead.count < nodes.count,
            isAnyServing: { nodes.contains(where: world.rig.isServing) })
        for node in world.rig.reviveEnded() {
            note("fenced \(node)")
            world.history.fenced.append(node)
            world.expect(world.history.count > 0, "node \(node) was declared dead without a fault")
        }
        let now = world.now
        // A cluster refuses mounted clients until it has activated its first version.
        let mayAct = !haveClientsLeft && (hasStarted || world.scenario.traits.isEmpty)
        for slot in slots where now >= slot.due && mayAct {
            slot.due = now + slot.interval
            slot.workload.act(&slot.random, &slot.journal)
            for failure in slot.journal.failures { world.fail("\(slot.name): \(failure)") }
        }
        if rangeChangeCount > 0 { checkReadiness() }
        reasons.observeDisks()
        if now >= checkDue { checkNodes() }
    }

    /// Splits and leader moves make no node unready. Not even a fault makes it forget a range.
    private func checkReadiness() {
        let missing = world.members.filter(world.rig.isServing).flatMap(world.workers).flatMap(
            \.leaderless)
        let isDisturbed = world.isDisturbed(since: world.now)
        guard missing.contains(where: { $0.hasPrefix("part of") || !isDisturbed })
        else { return }
        world.fail("a change of ranges makes a node unready: \(missing)")
    }

    private func checkNodes() {
        let rig = world.rig
        checkDue = world.now + Self.checkInterval
        if world.history.isRecovering, world.history.hasHealed, world.isWhole {
            world.history.recordRecovery(now: world.now)
        }
        reasons.checkMemory()
        deliveries.checkOpen()
        if !haveClientsLeft { reasons.checkDrops() }
        (rig.roleViolations + rig.verificationFaults).forEach(world.fail)
        for node in world.members where !rig.dead.contains(node) {
            for violation in world.workers(of: node).flatMap({ $0.checkInvariants() }) {
                world.fail("node \(node): \(violation)")
            }
        }
    }

    // MARK: Phases

    private func prepare() {
        let version = world.rig.options.versions.first?.newest ?? .legacy
        world.require("the start") {
            world.isWhole
                && world.rig.rigWorkers.allSatisfy {
                    $0.worker.sendBuffer.versions.active >= version
                }
        }
        for kind in world.scenario.workloads where world.scenario.traits(of: kind).contains(.rules)
        {
            world.changeRules(of: kind.tenant) { $0.hidesTopics = true }
        }
        hasStarted = true
        for slot in slots { slot.workload.prepare() }
        world.isPrepared = true
        world.require("\(unsettled) to begin") { unsettled.isEmpty }
    }

    private var unsettled: [String] { owedSlots.filter { !$0.workload.isSettled }.map(\.name) }

    private func load() {
        let faults = world.scenario.faults
        note("load")
        world.isLoaded = true
        world.loadBegan = world.now
        openFaults = faults.count
        for fault in faults {
            world.start {
                self.inject(fault)
                self.openFaults -= 1
            }
        }
        world.wait(
            faults.map { $0.start + $0.length }.reduce(world.scenario[.loadMilliseconds], max))
        world.isLoaded = false
    }

    private func inject(_ planned: Fault) {
        var fault = planned
        world.wait(fault.start)
        if let mark = fault.mark {
            world.wait(World.patience) { marks[mark]?.time == world.now || !world.isLoaded }
            if let last = marks[mark], last.time == world.now { fault.nodes = [last.node] }
        }
        guard !world.isOver else { return }
        note("\(fault.kind) \(fault.nodes)")
        if !fault.kind.strikesNodes { actionCount += 1 }
        if fault.kind == .rangeChanges { rangeChangeCount += 1 }
        world.history.recordStart(of: fault)
        world.inject(fault)
        if fault.kind == .rangeChanges { rangeChangeCount -= 1 }
        if let kind = fault.kind.workload { perform(fault, in: kind) }
        if let kind = fault.tenant { operate(fault, in: kind) }
        world.history.recordEnd(of: fault, now: world.now)
        note("end of \(fault.kind)")
    }

    private func perform(_ action: Fault, in kind: WorkloadKind) {
        let needsOperator = action.kind.needsOperator
        while needsOperator, !world.isOver, !busyOperators.insert(kind).inserted { world.wait(100) }
        workload(kind)?.perform(action)
        if needsOperator { busyOperators.remove(kind) }
    }

    private func operate(_ action: Fault, in kind: WorkloadKind) {
        if world.isLoaded { loadedActions.insert(action.kind) }
        if action.kind == .deleteTenant {
            deleted.insert(kind)
            slots.first { $0.kind == kind }?.journal.allowsDataLoss = true
        }
        TenantOperator(action, in: kind, world).run()
    }

    private func settle() {
        world.require("the faults to end", within: 4 * World.patience) { openFaults == 0 }
        if world.scenario.has(.hostFaultPercent) { world.rig.setHostFaults(percent: 0) }
        let span = world.scenario.workloads.contains(.outages) ? Self.recoveryTime : World.patience
        var since = world.now
        // A node can look ready just before it learns that it was declared dead.
        let steadyTime = world.history.count > 0 ? 1_000 : 0
        let hasSettled = world.wait(span, every: 100) {
            if !world.isWhole { since = world.now + 1 }
            return world.now >= since + steadyTime && unsettled.isEmpty && unfinished == 0
        }
        world.expect(
            hasSettled,
            "the run does not settle: \(world.obstacles + unsettled), "
                + "\(unfinished) pending in ranges"
        )
        note("settled")
        world.wait(world.scenario[.lingerMilliseconds])
    }

    /// The outbox entries and intents that ranges have accepted and not yet completed.
    private var unfinished: Int {
        var count = 0
        world.forEachLeader { count += ($1 as? InboxMachine)?.metrics.unfinished ?? 0 }
        return count
    }

    /// A message that is missing may still arrive, so a workload fails only at the deadline.
    private func verify() {
        for slot in owedSlots where !world.isOver { slot.workload.finish() }
        for slot in owedSlots {
            var journal = slot.journal
            world.wait(Self.deliveryTime, every: 500) {
                journal = slot.journal
                slot.workload.verify(&journal)
                return journal.failures.isEmpty
            }
            acknowledgedCount += journal.acknowledgedCount
            owed.add(journal.deliveries, to: slot.hasVisitors ? "visitors" : slot.name)
            for failure in journal.failures { world.fail("\(slot.name): \(failure)") }
            // The nodes do not count the direct deliveries to visitors apart.
            if slot.kind == .direct, world.visitors.isEmpty {
                recordDirectShare(of: journal.deliveries.all)
            }
        }
        deliveries.checkOpen()
        reasons.checkDrops()
    }

    /// The checks say little about direct delivery unless many messages take that path.
    private func recordDirectShare(of deliveries: Int) {
        owed.add(
            OwedShares.Count(owed: min(world.directCount, deliveries), all: deliveries),
            to: "bypassing")
    }

    private func leave() {
        haveClientsLeft = true
        for (index, one) in world.rig.rigWorkers.enumerated() {
            for key in one.port.keys { world.rig.cut(Rig.Link(worker: index, key: key)) }
        }
        var left: [String] = []
        world.wait(World.patience, every: 50) {
            left = world.members.flatMap(world.workers).flatMap { $0.leftovers() }
            return left.isEmpty
        }
        for leftover in left { world.fail("after all clients have left: \(leftover)") }
    }
}
