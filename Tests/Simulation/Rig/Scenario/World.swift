import Base
import Broker
import KV
import Policy

/// What the workloads and faults of one run share: the rig, the phase, and the waits of scripts.
///
/// A *script* is blocking code on one of the rig's threads. Times are simulated milliseconds.
final class World {
    /// The time within which anything must complete in a healthy cluster. It outlasts the longest
    /// pause of a sink, and the probation of a link that has failed repeatedly.
    static let patience = 90_000
    /// The time within which all nodes of a healthy cluster act on a change, even if leaders move.
    static let spreadTime = 3_000

    let scenario: SimulatedScenario
    let rig: Rig
    let admin: RigAdminClient
    let services: RigServices
    var history = FaultHistory()
    /// Whether workloads publish and disturb their clients. Otherwise they settle.
    var isLoaded = false
    var loadBegan: Int?
    /// Whether every workload has created what it needs.
    var isPrepared = false
    /// One for each tenant of the workloads.
    let policies: [TenantName: PolicyHistory]
    var visitors: [WorkloadKind: Visitors] = [:]
    private lazy var control = NodeControl(self)
    /// For the choices of workloads' scripts.
    var random: SeededRandom
    private(set) var failures: [String] = []
    private(set) var marks: Set<WorkloadMark> = []

    init(_ scenario: SimulatedScenario) {
        self.scenario = scenario
        random = scenario.random(for: "scripts")
        rig = Rig(seed: scenario.seed, RigOptions(scenario))
        admin = RigAdminClient(rig)
        guard let services = rig.services else { preconditionFailure("the rig has no services") }
        self.services = services
        var policies: [TenantName: PolicyHistory] = [:]
        for workload in scenario.workloads {
            policies[workload.tenant] = PolicyHistory(TenantPolicy(scenario.traits(of: workload)))
            rig.traits[workload.tenant] = scenario.traits[workload]
            guard scenario.traits(of: workload).contains(.callback) else { continue }
            services.callback.tenants.insert(workload.tenant)
        }
        self.policies = policies
        services.threads.delayPercent = scenario[.lateThreadPercent]
        if scenario.has(.synchronizedClocks) { members.forEach(rig.synchronizeClock) }
    }

    var now: Int { rig.milliseconds }

    func fail(_ text: String) { failures.append(text) }

    func reach(_ mark: WorkloadMark) { marks.insert(mark) }

    func expect(_ holds: Bool, _ failure: @autoclosure () -> String) {
        if !holds { fail(failure()) }
    }

    /// Whether a publisher sends a message now.
    func publishes(_ random: inout SeededRandom) -> Bool {
        isLoaded && random.chance(percent: scenario[.publishPercent])
    }

    /// Whether anything may have interrupted the service at some time from `time` on.
    func isDisturbed(since time: Int) -> Bool {
        history.isDisturbed(since: time) || scenario.has(.hostFaultPercent)
    }

    /// Whether a fault or action of this kind may have had an effect at some time from `time` on.
    /// A node with a fault learns late that a rule or setting has changed again.
    func isAffected(by kind: Fault.Kind, since time: Int) -> Bool {
        guard let end = history.end(of: kind) else { return false }
        return time - Self.spreadTime < end || isDisturbed(since: time)
    }

    /// The same for an action on one workload's tenant.
    func isAffected(by kind: Fault.Kind, in workload: WorkloadKind, since time: Int) -> Bool {
        guard let end = history.end(of: kind, in: workload) else { return false }
        return time - Self.spreadTime < end || isDisturbed(since: time)
    }

    // MARK: Nodes

    /// Waits until the fault has ended.
    func inject(_ fault: Fault) {
        if fault.kind.strikesNodes { history.begin(fault, now: now) }
        FaultInjector(fault, self, control).run()
        history.end(fault)
    }

    /// The nodes that are not lost for good.
    var members: [Int] { (0..<rig.options.nodes).filter { !history.lost.contains($0) } }

    func workers(of node: Int) -> [Worker] { rig.rigWorkers[rig.workers(of: node)].map(\.worker) }

    /// A link that has failed repeatedly keeps a node outside for a while; see `LinkProbation`.
    func isReady(_ node: Int) -> Bool {
        rig.isServing(node)
            && workers(of: node).allSatisfy {
                $0.isReady && !$0.host.isOver
                    && !$0.host.clusterView.outside.contains($0.address.node)
            }
    }

    var isWhole: Bool { members.allSatisfy(isReady) && rig.staleMemberships.isEmpty }

    var obstacles: [String] {
        rig.staleMemberships
            + members.filter { !isReady($0) }.map { node in
                "node \(node): "
                    + (rig.dead.contains(node)
                        ? "dead" : workers(of: node).compactMap(\.obstacle).first ?? "outside")
            }
    }

    func forEachLeader(_ body: (RangeID, any RangeMachine) -> Void) {
        for worker in members.flatMap(workers) {
            worker.host.forEachMachine { range, machine in
                if range.leader == worker.address { body(range.id, machine) }
            }
        }
    }

    /// The counters of every process of the run, including the dead ones.
    var totals: [EventTotals] { rig.earlierTotals + rig.rigWorkers.map(\.worker.eventTotals) }

    func dropCount(of tenant: TenantName, _ reasons: [DropReason] = DropReason.allCases) -> Int {
        totals.reduce(0) { sum, one in reasons.reduce(sum) { $0 + Int(one.value($1, of: tenant)) } }
    }

    /// The messages that the running processes have delivered directly.
    var directCount: Int {
        rig.rigWorkers.reduce(0) { $0 + Int($1.worker.metrics[.deliveriesDirect]) }
    }

    /// The traits of a workload whose effect shows in the counters, or in what visitors have got.
    func effectiveTraits(of workload: WorkloadKind) -> Set<Trait> {
        let drops: [Trait: DropReason] = [
            .rules: .noSubPermission, .smallPackets: .oversize, .expiring: .expired,
            .fanOutQuota: .resourceExhausted,
        ]
        let readers = visitors[workload]?.readers.filter { !$0.client.received.isEmpty } ?? []
        return scenario.traits(of: workload).filter { trait in
            if let reason = drops[trait] { return dropCount(of: workload.tenant, [reason]) > 0 }
            if trait == .quick {
                return directCount > 0 && readers.contains(where: \.actor.isStored)
            }
            return readers.contains { $0.kind == trait }
        }
    }

    // MARK: Scripts

    /// Once the run is over, waits return at once, and so a script must not loop without this.
    var isOver: Bool { services.threads.isEnding }

    func start(_ script: @escaping () -> Void) { services.threads.start(script) }

    /// Returns whether `isDone`, which is evaluated every `interval` and must not wait, has held.
    @discardableResult
    func wait(_ span: Int, every interval: Int = 0, until isDone: () -> Bool = { false }) -> Bool {
        guard !isOver else { return false }
        var hasHeld = false
        var due = now
        services.threads.wait(until: rig.now + .milliseconds(max(span, 0))) {
            guard now >= due else { return false }
            due = now + interval
            hasHeld = isDone()
            return hasHeld
        }
        return hasHeld
    }

    /// Fails the run unless `isDone` holds in time.
    func require(
        _ subject: @autoclosure () -> String, within span: Int = patience, until isDone: () -> Bool
    ) {
        expect(wait(span, every: 10, until: isDone), "waited in vain for \(subject()) \(obstacles)")
    }

    /// Like `require`, for an attempt that may wait.
    func retry(
        _ subject: @autoclosure () -> String, within span: Int = patience, _ attempt: () -> Bool
    ) {
        let deadline = now + span
        while !isOver, !attempt() {
            guard now < deadline else {
                return fail("waited in vain for \(subject()) \(obstacles)")
            }
            wait(200)
        }
    }
}
