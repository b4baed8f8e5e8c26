import Base
import Broker
import KV
import MQTT
import NodeAPI
import Policy

/// One half of a `ComparisonRun`: three nodes, of which one has a fault that never ends. All
/// clients use the other two.
///
/// ```
///   a backlog --> a restart postpones wills --> most leaders move to the node
///     --> the fault, under load --> the last messages arrive --> a healthy node is drained
/// ```
/// Until the fault begins, trials with the same seed are identical.
final class FaultTrial {
    struct Result {
        let experience: ClientExperience
        /// What is wrong whatever the other trial does, such as a lost message.
        let failures: [String]
        let history: [String]
        let rangeCount: Int
        let digest: SimulationDigest
    }

    /// Leaves three cycles of a recurring fault after its detection.
    private static let loadTime = Duration.milliseconds(ClientExperience.detectionTime + 24_000)
    /// Longer than a delayed message's delay and a stall together.
    private static let arrivalTime = Duration.seconds(6)
    /// For ten seconds after its start, a node takes every fence for the end of an outage
    /// (`ServiceGaps`). A fault in that time would be the second of two.
    private static let restartAftermath = Duration.seconds(10)
    private static let stepTimeMax = Duration.seconds(20)
    /// A tenant may always queue a 32nd of the budget. The backlog is twice that, so that the
    /// free disk space decides whether more is stored.
    private static let queueBudget = 1 << 20
    private static let backlogBytes = queueBudget / 16

    private let seed: UInt64
    private let kind: ComparisonRun.Fault?
    private let rig: Rig
    private let admin: RigAdminClient
    private let faulty: Int
    private let healthy: [Int]
    private let messages: TimedMessages
    private let wills: TimedWills
    private let probes: [NodeProbe]
    private let clients: [SteadyClient]
    private var fault: LastingFault?
    private var random: SeededRandom
    private var journal = Journal()
    private var experience = ClientExperience()
    private var history: [String] = []
    private var leaders: [RangeID: (term: UInt64, node: NodeID)] = [:]
    /// The ranges whose leader has changed since the detection time.
    private var movedLate: Set<RangeID> = []
    /// When the fault began, and when the nodes are sampled next, in milliseconds.
    private var start = 0
    private var sampleDue = 0

    /// Without a fault, the node dies.
    init(seed: UInt64, fault: ComparisonRun.Fault?) {
        self.seed = seed
        kind = fault
        random = SeededRandom(seed: seed ^ 0xC0A7)
        let rig = Rig(seed: seed, Self.options)
        let admin = RigAdminClient(rig)
        (self.rig, self.admin) = (rig, admin)
        let nodes = (0..<3).shuffled(using: &random)
        (faulty, healthy) = (nodes[0], Array(nodes[1...]))
        messages = TimedMessages(rig, nodes: healthy)
        wills = TimedWills(rig, nodes: healthy)
        probes = healthy.map { NodeProbe(rig, admin, node: $0) }
        clients = messages.clients + [wills.watcher]
    }

    private static var options: RigOptions {
        var options = RigOptions()
        (options.nodes, options.workers, options.rangesPerStore) = (3, 2, 2)
        options.versions = Array(repeating: .supported, count: 3)
        (options.mimicsShell, options.lateMailPercent) = (true, 10)
        options.layerBytesMax = 16_384
        options.balancer = BalancerOptions()
        options.measureDisks(queueBudget: queueBudget)
        var defaults = TenantOverrides()
        try? defaults.set("ExtendedTopics", to: "true")
        var tenants = TenantTable()
        tenants.configure(defaults: defaults, tenants: [:], acceptsUnknown: true)
        options.tenants = TenantStore(tenants)
        return options
    }

    func run() -> Result {
        awaitClients()
        leaveBacklog()
        postponeWills()
        gatherLeaders()
        start = rig.milliseconds
        fault = LastingFault(kind, on: faulty, of: rig, seed: seed ^ 0xFA17)
        note("fault of \(faulty)")
        let connections = clients.map(\.client.connectionCount)
        run(for: Self.loadTime) {
            messages.publish(&journal)
            wills.replaceDevices(&random)
            observe()
            return false
        }
        run(for: Self.arrivalTime)
        for (one, before) in zip(clients, connections) where one.client.connectionCount > before {
            experience.record(.disconnect, at: 0)
        }
        messages.evaluate(since: start, &experience, &journal)
        wills.evaluate(since: start, &experience, &journal)
        drain()
        for wait in experience.unmeasured where journal.failures.isEmpty {
            journal.fail("this run did not measure \(wait.rawValue)")
        }
        return Result(
            experience: experience, failures: journal.failures, history: history,
            rangeCount: leaders.count, digest: rig.digest)
    }

    // MARK: Phases

    private func awaitClients() {
        wait(for: "the clients") {
            (0..<3).allSatisfy(rig.isServing) && clients.allSatisfy(\.actor.isSettled)
        }
    }

    private func leaveBacklog() {
        let client = RigClient(rig, "absent")
        func wait(for what: String, until isDone: () -> Bool) {
            self.wait(for: what) {
                client.receive()
                return isDone()
            }
        }
        client.connect(to: rig.anyWorker(of: healthy[0], &random), expirySeconds: 3_600)
        wait(for: "CONNACK") { client.isConnected }
        let packetID = client.subscribe(["backlog"], qos: .atLeastOnce)
        wait(for: "SUBACK") { client.responses[packetID] != nil }
        client.acknowledges = false
        client.publish(
            "backlog", String(repeating: " ", count: Self.backlogBytes), qos: .atLeastOnce)
        wait(for: "the backlog") { client.sending.isEmpty && !client.received.isEmpty }
        client.leave()
    }

    private func postponeWills() {
        let node = healthy[0]
        for _ in 0..<6 { wills.connect(to: node, &random) }
        wait(for: "the devices") { wills.areConnected }
        let workers = rig.workers(of: node)
        for index in workers {
            rig.beginTurn(index)
            rig.rigWorkers[index].worker.drain()
        }
        rig.beginShutdown(node)
        wait(for: "the shutdown") { rig.rigWorkers[workers].allSatisfy { $0.worker.isDrained } }
        wills.recordShutdown()
        run(for: .milliseconds(300))
        rig.kill(node, losesPower: false)
        rig.revive(node)
        awaitClients()
        run(for: Self.restartAftermath)
    }

    private func gatherLeaders() {
        for (index, one) in rig.rigWorkers.enumerated() {
            for range in one.worker.host.ranges
            where range.leader == one.worker.address && random.chance(percent: 75) {
                _ = admin.post(.changeRange(range.id, .transfer(to: rig.id(of: faulty))), to: index)
            }
        }
        run(for: .milliseconds(500 + random.below(1_000)))
        sampleLeaders()
    }

    /// A drain that does not finish counts with the time for which it was awaited.
    private func drain() {
        let began = elapsed
        let request = NodeRequest.nodeDrain(rig.id(of: healthy[0]), isDrained: true)
        _ = admin.post(request, to: rig.anyWorker(of: healthy[1], &random))
        run(for: Self.stepTimeMax) {
            !rig.rigWorkers[rig.workers(of: healthy[0])].contains { $0.worker.host.leadsForOthers }
        }
        experience.record(.drain, from: began, to: elapsed)
    }

    // MARK: Observing

    private var elapsed: Int { rig.milliseconds - start }

    /// Nodes are numbered from 0.
    private func note(_ text: String) { history.append("\(elapsed) \(text)") }

    private func observe() {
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
                    journal.fail("\(range.id) moves back and forth")
                }
                if node == rig.id(of: faulty) { experience.record(.rangeReturn, at: elapsed) }
            }
        }
    }

    // MARK: Running

    private func wait(for what: String, until isDone: () -> Bool) {
        if !run(for: Self.stepTimeMax, until: isDone) { journal.fail("waited in vain for \(what)") }
    }

    @discardableResult
    private func run(for span: Duration, until isDone: () -> Bool = { false }) -> Bool {
        let end = rig.now + span
        while rig.now < end {
            rig.step()
            for node in rig.reviveEnded() {
                note("fenced \(node)")
                if node != faulty { journal.fail("healthy node \(node) was declared dead") }
            }
            if fault?.act() == true { experience.stops.append(elapsed) }
            for client in clients { client.act(&random, &journal) }
            wills.receive()
            if isDone() { return true }
        }
        return false
    }
}
