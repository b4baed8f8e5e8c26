import Base
import Broker
import KV
import MQTT
import NodeAPI
import Policy

private let tenant = WorkloadKind.comparison.tenant

/// Checks that a lasting fault of one of three nodes costs the other nodes' clients no more than
/// that node's death. The scenario runs a second time with the node dead, and `ClientExperience`
/// compares the two.
///
/// ```
///   a backlog --> a restart postpones wills --> most leaders move to the node
///     --> the fault, under load --> the last messages arrive --> a healthy node is drained
/// ```
/// Until the fault begins, both runs are identical. Times are milliseconds.
final class ComparisonWorkload: Workload {
    static let faultTime = loadTime + arrivalTime + drainTimeMax

    /// Leaves three cycles of a recurring fault after its detection.
    private static let loadTime = ClientExperience.detectionTime + 24_000
    /// Longer than a delayed message's delay and a stall together.
    private static let arrivalTime = 6_000
    /// For ten seconds after its start, a node takes every fence for the end of an outage
    /// (`ServiceGaps`). A fault in that time would be the second of two.
    private static let restartAftermath = 10_000
    private static let drainTimeMax = 8_000
    /// A tenant may always queue a 32nd of the budget. The backlog is twice that, so that the
    /// free disk space decides whether more is stored.
    static let queueBudget = 1 << 20
    private static let backlogBytes = queueBudget / 16

    private let world: World
    private let rig: Rig
    private let faulty: Int
    private let healthy: [Int]
    private let messages: TimedMessages
    private let wills: TimedWills
    private let probes: [NodeProbe]
    private let clients: [SteadyClient]
    private var isFaultyRunning = true
    private var hasEvaluated = false
    private var experience = ClientExperience()
    private var history: [String] = []
    private var leaders: [RangeID: (term: UInt64, node: NodeID)] = [:]
    /// The ranges whose leader has changed since the detection time.
    private var movedLate: Set<RangeID> = []
    /// When the nodes are sampled next.
    private var sampleDue = 0
    private var connectionCounts: [Int] = []

    init(_ world: World) {
        self.world = world
        rig = world.rig
        let faulty = world.scenario.faults.filter(\.kind.strikesNodes)[0].nodes[0]
        self.faulty = faulty
        healthy = world.members.filter { $0 != faulty }
        messages = TimedMessages(rig, nodes: healthy)
        wills = TimedWills(rig, nodes: healthy)
        probes = healthy.map { NodeProbe(world.rig, in: tenant, world.admin, node: $0) }
        clients = messages.clients + [wills.watcher]
    }

    var isSettled: Bool { clients.allSatisfy(\.actor.isSettled) }

    func prepare() {
        world.require("the clients") { isSettled }
        leaveBacklog()
        postponeWills()
        gatherLeaders()
        connectionCounts = clients.map(\.client.connectionCount)
    }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        for client in clients { client.act(&random, &journal) }
        wills.receive()
        guard world.isLoaded, !hasEvaluated else { return }
        for node in world.history.fenced where node != faulty {
            journal.fail("healthy node \(node) was declared dead")
        }
        let isRunning = !rig.dead.contains(faulty) && !rig.paused.contains(faulty)
        if exchange(&isFaultyRunning, with: isRunning), !isRunning {
            experience.stops.append(elapsed)
        }
        if elapsed < Self.loadTime {
            messages.publish(&journal)
            wills.replaceDevices(&random)
            observe(&random)
        } else if elapsed >= Self.loadTime + Self.arrivalTime {
            evaluate(&journal)
            world.start(drain)
        }
    }

    func verify(_ journal: inout Journal) {
        for wait in experience.unmeasured {
            journal.fail("this run did not measure \(wait.rawValue)")
        }
    }

    func shortfalls(against control: ComparisonWorkload) -> [String] {
        let found = experience.shortfalls(
            against: control.experience, ranges: control.leaders.count)
        guard !found.isEmpty else { return [] }
        return found + [
            "since the fault: " + history.joined(separator: ", "),
            "with the node dead: " + control.history.joined(separator: ", "),
        ]
    }

    // MARK: Phases

    private func leaveBacklog() {
        world.leave(world.connect("absent", in: tenant, on: healthy[0]), subscribedTo: "backlog")
        let client = world.connect("filler", in: tenant, on: healthy[0])
        client.publish("backlog", "", qos: .atLeastOnce, padding: Self.backlogBytes)
        world.wait(for: "PUBACK", at: client) { client.sending.isEmpty }
        client.leave()
    }

    private func postponeWills() {
        for _ in 0..<6 { wills.connect(to: healthy[0], &world.random) }
        world.require("the devices") { wills.areConnected }
        wills.recordShutdown()
        world.inject(Fault(kind: .restart, nodes: [healthy[0]]))
        world.require("the restart") { world.isWhole && isSettled }
        world.wait(Self.restartAftermath)
    }

    private func gatherLeaders() {
        for (index, one) in rig.rigWorkers.enumerated() {
            for range in one.worker.host.ranges
            where range.leader == one.worker.address && world.random.chance(percent: 75) {
                _ = world.admin.post(
                    .changeRange(range.id, .transfer(to: rig.id(of: faulty))), to: index)
            }
        }
        world.wait(500 + world.random.below(1_000))
        sampleLeaders()
    }

    private func evaluate(_ journal: inout Journal) {
        hasEvaluated = true
        for (one, before) in zip(clients, connectionCounts)
        where one.client.connectionCount > before { experience.record(.disconnect, at: 0) }
        messages.evaluate(since: start, &experience, &journal)
        wills.evaluate(since: start, &experience, &journal)
    }

    /// A drain that does not finish counts with the time for which it was awaited.
    private func drain() {
        let (began, node, asked) = (
            elapsed, rig.id(of: healthy[0]), rig.workers(of: healthy[1]).lowerBound
        )
        world.admin.post(to: asked) { $0.drain(node, isDrained: true, $1) }
        world.wait(Self.drainTimeMax) {
            !world.workers(of: healthy[0]).contains(where: \.host.leadsForOthers)
        }
        experience.record(.drain, from: began, to: elapsed)
        world.admin.post(to: asked) { $0.drain(node, isDrained: false, $1) }
    }

    // MARK: Observing

    private var start: Int { world.loadBegan ?? 0 }

    private var elapsed: Int { rig.milliseconds - start }

    /// Nodes are numbered from 0.
    private func note(_ text: String) { history.append("\(elapsed) \(text)") }

    private func observe(_ random: inout SeededRandom) {
        for probe in probes {
            guard let outcome = probe.act(&random) else { continue }
            let began = Int(probe.attemptBegan.nanoseconds / 1_000_000) - start
            experience.record(.newClient, from: began, to: elapsed)
            if outcome != .served { experience.record(.failedClient, at: began) }
        }
        guard rig.milliseconds >= sampleDue else { return }
        sampleDue = rig.milliseconds + ClientExperience.sampleInterval
        sampleLeaders()
        for probe in probes where !probe.isReady {
            experience.record(.unready, at: elapsed)
            note("\(probe.node) lacks \(probe.obstacles.prefix(1).joined())")
        }
    }

    private func sampleLeaders() {
        for index in healthy.flatMap(rig.workers) {
            for range in rig.rigWorkers[index].worker.host.ranges {
                let before = leaders[range.id]
                guard let node = range.leader?.node, range.leaderTerm > before?.term ?? 0 else {
                    continue
                }
                leaders[range.id] = (range.leaderTerm, node)
                guard let before else { continue }
                note("\(range.id.store) \(range.id.number) at \(node.rawValue - 1)")
                // A leader that moves to another loop of its node begins a new term too.
                guard node != before.node else { continue }
                experience.record(.leaderChange, at: elapsed)
                if elapsed >= ClientExperience.detectionTime, !movedLate.insert(range.id).inserted {
                    world.fail("comparison: \(range.id) moves back and forth")
                }
                if node == rig.id(of: faulty) { experience.record(.rangeReturn, at: elapsed) }
            }
        }
    }
}
