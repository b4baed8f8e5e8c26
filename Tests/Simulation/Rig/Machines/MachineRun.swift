import Base
import MQTT
import NodeAPI

/// One run of three nodes through one fault of a machine that limps rather than dies. The seed
/// chooses the fault. `OrderWorkload` checks throughout that nothing is lost or reordered.
package final class MachineRun {
    /// The raw value is the name in the report.
    package enum Fault: String, CaseIterable, Sendable {
        case slowDisk = "slow disks"
        case hungDisk = "hung disks"
        case thinLink = "thin links"
        case clockStep = "clock steps"
        case lostTail = "lost tails"
        case totalOutage = "total outages"
    }

    private let seed: UInt64
    private let rig: Rig
    private let admin: RigAdminClient
    private let order: OrderWorkload
    private let fleet: LoyalFleet
    /// The node that the fault strikes comes first.
    private let nodes: [Int]
    private var random: SeededRandom
    private var journal = Journal()
    private var fenced: [Int] = []

    package init(seed: UInt64) {
        self.seed = seed
        random = SeededRandom(seed: seed ^ 0x3AC4)
        var options = RigOptions()
        (options.nodes, options.workers, options.rangesPerStore) = (3, 2, 3)
        options.versions = Array(repeating: .supported, count: 3)
        (options.mimicsShell, options.lateMailPercent) = (true, 10)
        options.layerBytesMax = 16_384
        rig = Rig(seed: seed, options)
        admin = RigAdminClient(rig)
        order = OrderWorkload(rig)
        fleet = LoyalFleet(rig)
        nodes = (0..<3).shuffled(using: &random)
        journal.allowsRefusals = true
    }

    package func run() -> SimulationReport {
        let fault = Fault.allCases[Int(seed % UInt64(Fault.allCases.count))]
        recover()
        switch fault {
        case .slowDisk: slowDisk()
        case .hungDisk: hungDisk()
        case .thinLink: thinLink()
        case .clockStep: clockStep()
        case .lostTail: lostTail()
        case .totalOutage: totalOutage()
        }
        recover()
        order.isPublishing = false
        expect(run(for: 20) { order.isSettled }, "publishes are still unacknowledged")
        run(for: 2)
        order.verify(&journal)
        var report = SimulationReport(seed: seed, digest: rig.digest)
        report.counts = [("seconds", rig.milliseconds / 1_000), (fault.rawValue, 1)]
        report.failures = journal.failures
        return report
    }

    // MARK: Faults

    private func slowDisk() {
        for number in 0..<8 { leaveSession("meter-\(number)", expirySeconds: 3_600) }
        let syncTime = Duration.milliseconds(200 + random.below(700))
        rig.disks[nodes[0]].syncTime = syncTime
        run(for: 14)
        let began = rig.now
        publish(5, on: nodes[1])
        expect(rig.now < began + syncTime * 2, "five publishes took \(rig.now - began)")
        let slow = rig.rigWorkers[rig.workers(of: nodes[0])]
        expect(!slow.contains { $0.worker.host.leadsForOthers }, "the slow node leads ranges")
        expect(fenced.isEmpty, "\(fenced) were declared dead")
        if random.chance(percent: 50) {
            // Now elections need the slow disk.
            rig.disks[nodes[0]].syncTime = .seconds(1)
            run(for: 5)
            rig.kill(nodes[2], losesPower: false)
            run(for: 5)
            let survivors = rig.rigWorkers[rig.workers(of: nodes[1])]
            expect(
                run(for: 40) { survivors.allSatisfy { $0.worker.leaderless.isEmpty } },
                "ranges have no leader")
            rig.revive(nodes[2])
        }
        // Its state is ahead of its log now.
        rig.kill(nodes[0], losesPower: true)
        rig.disks[nodes[0]].syncTime = .zero
        rig.revive(nodes[0])
    }

    private func hungDisk() {
        rig.disks[nodes[0]].syncTime = .seconds(3_600)
        run(for: 13)
        expect(!fleet.hasClient(on: nodes[0]), "the node with the hung disk keeps its clients")
        publish(1, on: nodes[1])
        rig.disks[nodes[0]].syncTime = .zero
        recover()
        run(for: 10)
        fleet.checkWills(&journal)
    }

    private func thinLink() {
        leaveSession("backlog", expirySeconds: 3_600)
        rig.kill(nodes[0], losesPower: false)
        run(for: 6)
        publish(20, on: nodes[1], padding: 50_000)
        rig.thinLink = ThinLink(to: nodes[0], bytesPerSecond: 100_000 + random.below(100_000))
        rig.revive(nodes[0])
        run(for: 15)
        // A block keeps its time of arrival, so the link cannot widen while one is on its way.
        let hasDrained = run(for: 30) { rig.thinLink?.isIdle(at: rig.now) == true }
        expect(hasDrained, "the catch-up does not end")
        expect(fenced.isEmpty, "\(fenced) were declared dead during the catch-up")
        rig.thinLink = nil
    }

    /// Sets some clocks before or while all nodes are down, with or without a reboot.
    private func clockStep() {
        let step = Int64(random.chance(percent: 70) ? 1 : -1) * Int64(3_600_000 << random.below(14))
        let (stepped, isBefore) = (nodes.prefix(1 + random.below(3)), random.chance(percent: 50))
        let isSynchronized = random.chance(percent: 50)
        if isSynchronized { nodes.forEach(rig.synchronizeClock) }
        for node in stepped where isBefore { rig.setClock(of: node, byMilliseconds: step) }
        leaveSession("long", expirySeconds: 60)
        leaveSession("short", expirySeconds: 8)
        publish(3, on: nodes[1])
        for node in nodes { rig.kill(node, losesPower: random.chance(percent: 50)) }
        for node in stepped where !isBefore { rig.setClock(of: node, byMilliseconds: step) }
        run(for: 1)
        let rebooted = nodes.filter { _ in random.chance(percent: 50) }
        rebooted.forEach(rig.reboot)
        nodes.forEach(rig.revive)
        recover()
        run(for: 10)
        // To the nodes, this is a power failure that lasted as long as the step.
        if isSynchronized, rebooted.count == 3, stepped.count == 3, !isBefore, step > 0 {
            expect(resume("long") == 0, "the downtime of synchronized clocks did not count")
        } else {
            expect(resume("long") == 3, "a session or its messages expired early")
        }
        expect(resume("short") == 0, "a session did not expire")
        publish(1, on: nodes[random.below(3)])
        let wanted = rig.wallTime.shifted(byMilliseconds: stepped.count > 1 ? step : 0)
        guard
            case .message(let message, _) = admin.ask(
                .retainedShow(.standard, topic: Array("meter".utf8)))
        else { return journal.fail("the retained message is missing") }
        let error = WallTime(milliseconds: message.publishedAt).lead(over: wanted)
        expect(error.magnitude < 1_000, "a message's time is off by \(error) ms")
    }

    /// Only two nodes have the messages. The one that has lost them returns first, with the third.
    private func lostTail() {
        leaveSession("backend", expirySeconds: 3_600)
        rig.kill(nodes[1], losesPower: false)
        run(for: 6)
        publish(10, on: nodes[2])
        for node in [nodes[0], nodes[2]] { rig.kill(node, losesPower: false) }
        rig.disks[nodes[0]].loseTail(keepingPercent: random.below(95))
        nodes.prefix(2).forEach(rig.revive)
        run(for: 8)
        rig.revive(nodes[2])
        recover()
        expect(resume("backend") == 10, "acknowledged messages were lost with a log's tail")
    }

    /// The links return one node at a time, as TCP's retries make them.
    private func totalOutage() {
        rig.cutOff = Set(nodes)
        run(for: [5, 10, 60][random.below(3)])
        fleet.killOne(&random)
        rig.cutOff = [nodes[0]]
        run(for: random.below(4))
        rig.cutOff = []
        recover()
        run(for: 15)
        fleet.checkWills(&journal)
    }

    // MARK: Clients

    private func connect(_ name: String, on node: Int, expirySeconds: UInt32) -> RigClient {
        let client = RigClient(rig, name)
        client.connect(
            to: rig.anyWorker(of: node, &random), cleanStart: false, expirySeconds: expirySeconds)
        wait(for: client, "CONNACK") { client.isConnected }
        return client
    }

    private func leaveSession(_ name: String, expirySeconds: UInt32) {
        let client = connect(name, on: nodes[1], expirySeconds: expirySeconds)
        let packetID = client.subscribe(["meter"], qos: .atLeastOnce)
        wait(for: client, "SUBACK") { client.responses[packetID] != nil }
        client.leave()
    }

    /// Returns the number of different messages that were queued.
    private func resume(_ name: String) -> Int {
        let client = connect(name, on: nodes[1], expirySeconds: 0)
        run(for: 2) {
            client.receive()
            return false
        }
        return Set(client.received.map(\.payload)).count
    }

    private func publish(_ count: Int, on node: Int, padding: Int = 0) {
        let client = connect("meter", on: node, expirySeconds: 0)
        for number in 0..<count {
            let payload = "\(number)" + String(repeating: " ", count: padding)
            let packetID = client.publish("meter", payload, qos: .atLeastOnce, retain: padding == 0)
            wait(for: client, "PUBACK") { client.codes[packetID]?.isFailure == false }
        }
        client.leave()
    }

    private func wait(for client: RigClient, _ what: String, until isDone: () -> Bool) {
        let hasCome = run(for: 10) {
            client.receive()
            return isDone()
        }
        expect(hasCome, "\(client.clientID) got no \(what)")
    }

    // MARK: Running

    private func recover() {
        let isWhole = run(for: 40) {
            order.isConnected && fleet.isSettled && rig.rigWorkers.allSatisfy { $0.worker.isReady }
        }
        expect(
            isWhole,
            "the cluster did not recover: \(rig.rigWorkers.map { $0.worker.obstacle ?? "" })")
    }

    @discardableResult
    private func run(for seconds: Int, until isDone: () -> Bool = { false }) -> Bool {
        let end = rig.now + .seconds(seconds)
        while rig.now < end {
            rig.step()
            fenced += rig.reviveEnded()
            order.act(&random, &journal)
            fleet.act(&random, &journal)
            if isDone() { return true }
        }
        return false
    }

    private func expect(_ holds: Bool, _ failure: @autoclosure () -> String) {
        if !holds { journal.fail("\(failure()), at \(rig.milliseconds)") }
    }
}
