import Base
import NodeAPI
import Policy

/// One run of a cluster through long outages, derived from a seed.
///
/// `SimulationRun` has a heavy load and short faults. Here the load is light, so a simulated minute
/// is cheap. Range hosts inject no faults of their own, so the checkers can set deadlines. Each
/// round has four phases:
///
/// ```
///   splits and leader moves --> an outage --> recovery --> comparison of the devices' statuses
/// ```
/// Times in the report are simulated milliseconds.
package final class OutageRun {
    private static let recoveryTimeMax = Duration.seconds(20)
    /// Longer than a device's will can be postponed.
    private static let willTimeMax = Duration.seconds(2 * PresenceDevice.keepAliveSeconds)

    private let seed: UInt64
    private let rounds: Int
    private let rig: Rig
    private let admin: RigAdminClient
    private let service: ServiceChecker
    private let order: OrderWorkload
    private let presence: PresenceWorkload
    private let expiry: ExpiryWorkload
    private let sink: SinkWorkload
    private let streams: StreamWorkload
    private let keyed: KeyedGroupWorkload
    private let delayed: DelayedWorkload
    /// When the workloads that do not need every step act next.
    private var pacedDue = Instant.zero
    private var random: SeededRandom
    private var journal = Journal()
    private var outages: [Outage.Kind] = []
    private var history: [String] = []

    package init(seed: UInt64, nodes: Int = 3, rounds: Int = 3) {
        self.seed = seed
        self.rounds = rounds
        random = SeededRandom(seed: seed ^ 0x07A6)
        var options = RigOptions()
        options.nodes = nodes
        options.workers = 2
        options.rangesPerStore = nodes > 3 ? 1 : 2
        if nodes == 5, random.chance(percent: 70) { options.votersMax = 5 }
        if nodes > 5, random.chance(percent: 50) { options.copiesMax = 4 }
        options.versions = Array(repeating: .supported, count: nodes)
        options.mimicsShell = true
        options.lateMailPercent = 10
        options.lateResponsePercent = 20
        options.layerBytesMax = 16_384
        var defaults = TenantOverrides()
        try? defaults.set("ExtendedTopics", to: "true")
        var tenants = TenantTable()
        tenants.configure(defaults: defaults, tenants: [:], acceptsUnknown: true)
        options.tenants = TenantStore(tenants)
        rig = Rig(seed: seed, options)
        admin = RigAdminClient(rig)
        service = ServiceChecker(rig, admin)
        order = OrderWorkload(rig)
        presence = PresenceWorkload(rig, &random)
        expiry = ExpiryWorkload(rig, admin)
        sink = SinkWorkload(rig, filter: OrderWorkload.filter)
        streams = StreamWorkload(rig, filter: OrderWorkload.filter)
        keyed = KeyedGroupWorkload(rig)
        delayed = DelayedWorkload(rig)
        journal.allowsRefusals = true
    }

    package func run() -> SimulationReport {
        var isWhole = recover()
        streams.define(ask: ask)
        for kind in Outage.Kind.allCases.shuffled(using: &random).prefix(rounds) where isWhole {
            let nodes = (0..<rig.options.nodes).shuffled(using: &random)
            keyed.declare(random.below(5), ask: ask)
            changeRanges(favoring: nodes)
            play(Outage(kind, among: nodes, &random))
            isWhole = recover()
            if kind == .shutdown { run(for: Self.willTimeMax) }
            if isWhole { checkPresence() }
            keyed.checkOverlaps(&journal)
        }
        guard isWhole else { return report() }
        order.isPublishing = false
        if !run(for: Self.recoveryTimeMax, until: { order.isSettled }) {
            journal.fail("publishes are still unacknowledged")
        }
        run(for: .seconds(2))
        run(for: Self.recoveryTimeMax) {
            sink.queuedCount == 0 && streams.isSettled && keyed.isSettled && delayed.isSettled
        }
        streams.measure(ask: ask)
        run(for: Self.recoveryTimeMax) { streams.isSettled }
        presence.verify(&journal)
        order.verify(&journal)
        sink.verify(&journal)
        streams.verify(&journal)
        keyed.verify(&journal)
        delayed.verify(&journal)
        return report()
    }

    // MARK: Phases

    /// Splits a range and moves leaders. It often gathers a store's leaders on one of the first two
    /// nodes, which the next outage strikes.
    private func changeRanges(favoring nodes: [Int]) {
        note("range changes")
        for device in presence.devices {
            (device.isSwitchedOff, device.mayPostponeWill) = (false, false)
        }
        order.sendsQoS0 = true
        presence.disturbsUntil = .distantFuture
        let divided: StoreKind = [.inbox, .inbox, .dist, .retain][random.below(4)]
        for store in StoreKind.allCases {
            let favored = rig.id(of: nodes[[0, 0, 1, 2][random.below(4)]])
            let ranges = rig.rigWorkers[0].worker.client.map[store]
            for range in ranges {
                let any = range.voters.randomElement(using: &random) ?? favored
                let target = random.chance(percent: 80) ? favored : any
                post(.changeRange(range.id, .transfer(to: target)), toLeaderOf: range.id)
            }
            if store == divided, let range = ranges.randomElement(using: &random)?.id {
                post(
                    .changeRange(range, .split(near: nil, boundaryVersion: nil)), toLeaderOf: range)
            }
        }
        order.sendsQoS0 = false
        run(for: .milliseconds(1_500))
    }

    private func ask(_ request: NodeRequest) -> AdminResponse? {
        let ticket = admin.post(request, to: 0)
        run(for: Self.recoveryTimeMax) { admin.respond(ticket, by: 0) != nil }
        return admin.respond(ticket, by: 0)
    }

    private func post(_ request: NodeRequest, toLeaderOf range: RangeID) {
        let leader = rig.rigWorkers.firstIndex { one in
            one.worker.host.ranges.contains { $0.id == range && $0.leader == one.worker.address }
        }
        if let leader { _ = admin.post(request, to: leader) }
        run(for: .milliseconds(20 + random.below(80)))
    }

    private func play(_ outage: Outage) {
        note("\(outage)")
        outages.append(outage.kind)
        service.begin(outage)
        presence.disturbsUntil = rig.now + .milliseconds(random.below(3_000))
        switch outage.kind {
        case .oneLink, .oneDirection, .severalLinks, .cutOff: rig.severed = outage.severed
        case .pause: rig.paused = Set(outage.stopped)
        case .crash, .lostMajority:
            for node in outage.stopped { rig.kill(node, losesPower: random.chance(percent: 50)) }
        case .shutdown: outage.stopped.forEach(shutDown)
        }
        run(for: outage.duration)
        if service.mustServe, !order.isSuspended { sink.checkProgress(&journal) }
        note("heal")
        service.recordHealing()
        (rig.severed, rig.paused) = ([], [])
        rig.dead.sorted().forEach(rig.revive)
        guard outage.kind == .pause else { return }
        // A process that resumes fires its timers before it has read or reopened its links.
        rig.cutOff = Set(outage.stopped)
        run(for: .milliseconds(random.below(100)))
        rig.cutOff = []
    }

    private func shutDown(_ node: Int) {
        for device in presence.devices { device.mayPostponeWill = true }
        // A connection that has just ended must not count as closed by the shutdown.
        run(for: .milliseconds(100))
        let workers = rig.workers(of: node)
        for index in workers {
            rig.beginTurn(index)
            rig.rigWorkers[index].worker.drain()
        }
        rig.beginShutdown(node)
        run(for: .seconds(5)) { rig.rigWorkers[workers].allSatisfy { $0.worker.isDrained } }
        run(for: .milliseconds(300))
        rig.kill(node, losesPower: false)
    }

    /// Waits until all nodes have been ready, and all clients connected, for a second.
    private func recover() -> Bool {
        var since = rig.now
        let isWhole = run(for: Self.recoveryTimeMax) {
            if !service.isWhole || !order.isConnected || !presence.isSettled { since = rig.now }
            return rig.now >= max(since, presence.disturbsUntil) + .seconds(1)
        }
        if !isWhole {
            let devices = presence.devices.filter { !$0.isSettled }.map(\.description)
            journal.fail("the cluster did not recover: \(service.obstacles + devices)")
        }
        service.recordRecovery()
        return isWhole
    }

    /// No device publishes any more, so only a dead device's will can still correct a status.
    private func checkPresence() {
        let deadline = rig.now + Self.willTimeMax
        var wrong: [String]
        repeat {
            presence.beginReading()
            run(for: .milliseconds(500))
            wrong = presence.endReading()
        } while !wrong.isEmpty && rig.now < deadline
        for failure in wrong { journal.fail(failure) }
    }

    // MARK: Running

    @discardableResult
    private func run(for span: Duration, until isDone: () -> Bool = { false }) -> Bool {
        let end = rig.now + span
        while rig.now < end {
            advance()
            if isDone() { return true }
        }
        return false
    }

    private func advance() {
        rig.step()
        for node in rig.reviveEnded() {
            note("fenced \(node)")
            service.recordFencing(of: node, &journal)
        }
        service.act(&random, &journal)
        order.act(&random, &journal)
        presence.act(&random, &journal)
        guard rig.now >= pacedDue else { return }
        pacedDue = rig.now + .milliseconds(10)
        sink.act(&journal)
        keyed.act(isBusy: order.isPublishing, &random, &journal)
        delayed.act(isBusy: order.isPublishing, &random, &journal)
        streams.act(mayLeave: order.isPublishing, &random, &journal)
        expiry.act(isQuiet: false, &random, &journal)
    }

    private func note(_ text: String) { history.append("\(rig.milliseconds) \(text)") }

    private func report() -> SimulationReport {
        var report = SimulationReport(seed: seed, digest: rig.digest)
        report.counts = [
            ("seconds", rig.milliseconds / 1_000), ("voters", rig.options.votersMax),
            ("ranges", rig.rigWorkers[0].worker.client.map.all.count),
            ("new clients checked", service.checkedCount),
            ("sink readers", sink.epochs.count), ("replayed messages", streams.readCount),
            ("keyed messages", keyed.delivered.count), ("delayed messages", delayed.receivedCount),
            ("required deliveries", journal.owedCount),
            ("required wills", presence.devices.reduce(0) { $0 + $1.requiredWills.count }),
        ]
        for (name, count) in report.counts where count == 0 && journal.failures.isEmpty {
            journal.fail("this run had no \(name)")
        }
        report.counts += [("reported gaps", streams.gapCount)] + outages.map { ($0.rawValue, 1) }
        report.failures = journal.failures
        if !report.failures.isEmpty {
            report.failures.append("by time: " + history.joined(separator: ", "))
        }
        return report
    }
}
