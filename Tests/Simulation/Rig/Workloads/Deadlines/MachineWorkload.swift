import Base

private let tenant = WorkloadKind.machines.tenant

/// Checks what three nodes must do about the scenario's one fault of a machine that limps rather
/// than dies: a disk, a clock or a link.
final class MachineWorkload: Workload {
    private let world: World
    private let rig: Rig
    private let fleet: LoyalFleet
    private let fault: Fault
    private var isChecking = false

    init(_ world: World) {
        self.world = world
        rig = world.rig
        fleet = LoyalFleet(rig)
        fault = world.scenario.faults.filter(\.kind.strikesNodes)[0]
    }

    private var faulty: Int { fault.nodes[0] }
    private var healthy: Int { world.members.first { $0 != faulty && rig.isServing($0) } ?? 0 }
    private var stepsClocks: Bool { fault.kind == .blackout || fault.kind == .clockJump }

    func prepare() {
        for name in ["backend"] + (0..<(fault.kind == .slowDisk ? 7 : 0)).map({ "meter-\($0)" }) {
            leaveSession(name, expirySeconds: stepsClocks ? 60 : 3_600)
        }
        if stepsClocks {
            leaveSession("short", expirySeconds: 8)
            publish(3)
        }
        world.start { [self] in
            world.wait(World.patience) { world.history.count > 0 }
            isChecking = true
            checkDuringFault()
            isChecking = false
        }
    }

    var isSettled: Bool { fleet.isSettled && !isChecking }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        fleet.act(&random, &journal)
    }

    private func checkDuringFault() {
        switch fault.kind {
        case .slowDisk:
            world.wait(14_000)
            let began = world.now
            publish(5)
            expect(
                world.now < began + 2 * fault.amount, "five publishes took \(world.now - began) ms")
            expect(
                !world.workers(of: faulty).contains(where: \.host.leadsForOthers),
                "the slow node leads ranges")
        case .hungDisk:
            world.wait(13_000)
            expect(!fleet.hasClient(on: faulty), "the node with the hung disk keeps its clients")
            publish(1)
        case .thinLink, .lostTail:
            world.wait(6_000)
            publish(20, padding: fault.kind == .thinLink ? 50_000 : 0)
        case .totalOutage:
            world.wait(fault.length)
            fleet.killOne(&world.random)
        case .clockJump:
            // The nodes record the stepped clock, and then restart with it.
            world.wait(100)
            world.inject(Fault(kind: .blackout, length: fault.length))
        default: break
        }
    }

    func finish() {
        switch fault.kind {
        case .slowDisk, .thinLink:
            expect(world.history.fenced.isEmpty, "\(world.history.fenced) were declared dead")
            if fault.kind == .slowDisk, world.random.chance(percent: 50) { checkElections() }
        case .lostTail:
            expect(resume("backend") == 20, "acknowledged messages were lost with a log's tail")
        case .hungDisk, .totalOutage: world.wait(LoyalFleet.willTimeMax)
        case .blackout, .clockJump: checkClocks()
        default: break
        }
    }

    func verify(_ journal: inout Journal) {
        if fault.kind == .hungDisk || fault.kind == .totalOutage { fleet.checkWills(&journal) }
    }

    /// With another node dead, elections need the slow disk.
    private func checkElections() {
        let (survivor, victim) = (healthy, world.members.last { $0 != faulty } ?? 0)
        let crash = Fault(kind: .crash, nodes: [victim])
        world.history.begin(crash, now: world.now)
        rig.disks[faulty].syncTime = .seconds(1)
        world.wait(5_000)
        rig.kill(victim, losesPower: false)
        world.wait(5_000)
        world.require("leaders despite a slow disk", within: 40_000) {
            world.workers(of: survivor).allSatisfy(\.leaderless.isEmpty)
        }
        rig.disks[faulty].syncTime = .zero
        rig.revive(victim)
        world.history.end(crash)
        // Its state is ahead of its log now.
        world.inject(Fault(kind: .powerLoss, nodes: [faulty]))
        world.require("the recovery", within: 40_000) { world.isWhole }
    }

    private func checkClocks() {
        world.wait(10_000)
        // To the nodes, this is a power failure that lasted as long as the step.
        if world.scenario.has(.synchronizedClocks), fault.kind == .blackout, fault.amount > 0,
            world.history.rebooted.intersection(fault.nodes).count == rig.options.nodes
        {
            expect(resume("backend") == 0, "the downtime of synchronized clocks did not count")
        } else {
            expect(resume("backend") == 3, "a session or its messages expired early")
        }
        expect(resume("short") == 0, "a session did not expire")
        publish(1, on: world.random.pick(world.members))
        let wanted = rig.wallTime.shifted(
            byMilliseconds: fault.nodes.count > 1 ? Int64(fault.amount) : 0)
        let shown = world.call { $0.retained(tenant, topic: Array("meter".utf8), $1) }
        guard let message = shown.value?.message else {
            return expect(false, "the retained message is missing")
        }
        let error = WallTime(milliseconds: message.publishedAt).lead(over: wanted)
        expect(error.magnitude < 1_000, "a message's time is off by \(error) ms")
    }

    private func expect(_ holds: Bool, _ failure: String) {
        world.expect(holds, "machines: " + failure)
    }

    // MARK: Clients

    private func leaveSession(_ name: String, expirySeconds: UInt32) {
        world.leave(
            world.connect(name, in: tenant, on: healthy, expirySeconds: expirySeconds),
            subscribedTo: "meter")
    }

    /// Returns the number of different messages that were queued.
    private func resume(_ name: String) -> Int {
        let client = world.connect(name, in: tenant, on: healthy, expirySeconds: 0)
        world.wait(2_000) {
            client.receive()
            return false
        }
        return Set(client.received.map(\.payload)).count
    }

    private func publish(_ count: Int, on node: Int? = nil, padding: Int = 0) {
        let client = world.connect("meter", in: tenant, on: node ?? healthy, expirySeconds: 0)
        for number in 0..<count {
            let packetID = client.publish(
                "meter", "\(number)", qos: .atLeastOnce, retain: padding == 0, padding: padding)
            world.wait(for: "PUBACK", at: client) { client.codes[packetID]?.isFailure == false }
        }
        client.leave()
    }
}
