import Base
import Inbox
import KV
import MQTT
import Policy
import RangeSimulation
import Retain

/// The counters and failures of one `SimulationRun`.
package struct SimulationReport: Sendable {
    package var seed: UInt64
    package var counts: [(name: String, count: Int)] = []
    package var failures: [String] = []
    package var digest = SimulationDigest()

    package var text: String {
        let numbers = counts.map { "\($0.name) \($0.count)" }.joined(separator: ", ")
        let summary = "seed \(seed): digest \(digest.text), \(numbers)"
        return ([summary] + failures.map { "  " + $0 }).joined(separator: "\n")
    }
}

/// One run of the broker simulator, derived from a seed, with clients that connect and disconnect.
/// It first checks safety under faults. Then all clients reconnect, and all pending work must
/// complete.
///
/// The workload generates traffic, and `Journal` checks it as a black box. Neither depends on the
/// other's rules.
package final class SimulationRun {
    private let options: SimulationOptions
    private let seed: UInt64
    private let rig: Rig
    private var random: SeededRandom
    private var actors: [SimulatedActor] = []
    private var journal = Journal()
    private var retained = RetainedJournal()
    private var groups: [SimulatedGroup] = []
    private var retainedCheckers: [RetainedChecker] = []
    private var resubscribers: [ResubscribingClient] = []
    private var willClients: [WillClient] = []
    private var slowConsumers: [SlowConsumer] = []
    private let admin: RigAdminClient
    private let expiry: ExpiryWorkload
    private var fresh: FreshSubscriber?
    private let manager: SimulatedOperator
    private let tenants: TenantStore
    private var step = 0
    private var cuts = 0
    private var departures = 0
    private var takeovers = 0
    private var deaths = 0
    private var hasVerificationFault = false
    private var leaderChanges: UInt64 = 0
    private let faultInjector: FaultInjector
    private var homeMover: HomeMover

    /// The number of quiet steps within which all pending work must complete.
    private static let quietStepsMax = 40_000

    package init(seed: UInt64, _ options: SimulationOptions = SimulationOptions()) {
        let options = options.varied(by: seed)
        self.seed = seed
        self.options = options
        random = SeededRandom(seed: seed ^ 0xAC70)
        var parts = RigOptions()
        parts.nodes = options.nodes
        // The other seeds stay at the oldest version, like an upgrade that is not finalized.
        if seed % 7 != 0 || options.hasRoles {
            parts.versions = Array(repeating: .supported, count: options.nodes)
        }
        parts.roles = options.roles
        parts.votersMax = options.votersMax
        parts.copiesMax = options.copiesMax
        parts.mimicsShell = options.nodes > 1
        if options.stepsBetweenDeaths > 0 { parts.measureDisks() }
        parts.workers = options.workers
        if options.hasBalancer { parts.balancer = .eager() }
        if seed % 2 == 1 { parts.verifyInterval = .seconds(1) }
        parts.hasDisk = options.stepsBetweenHomeMoves > 0
        parts.matchVisits = options.matchVisits
        parts.hostFaultPercent = options.hostFaultPercent
        parts.splitsMax = options.splitsMax
        parts.lateMailPercent = options.lateMailPercent
        parts.lateResponsePercent = options.lateResponsePercent
        // A node without event sinks builds no events, so both kinds of node are simulated.
        parts.keepsEvents = seed % 4 != 0
        if options.checkpointBytes > 0 { parts.layerBytesMax = options.checkpointBytes }
        tenants = parts.tenants
        Self.setQueues(tenants, options.queueLength, options)
        if options.fanOutSlice > 0 {
            parts.fanOut.slice = options.fanOutSlice
            parts.fanOut.receiversAtOnce = options.fanOutSlice
            parts.fanOut.turnDeliveries = options.fanOutSlice
            // Other seeds keep the commands that hold many receivers.
            if seed % 3 == 1 { (parts.fanOut.storedSlice, parts.fanOut.storedWindow) = (2, 32) }
        }
        if seed % 5 < 2, !parts.versions.isEmpty { parts.fanOut.deduplication = .tiny }
        rig = Rig(seed: seed, parts)
        admin = RigAdminClient(rig)
        manager = SimulatedOperator(rig, admin, seed: seed)
        expiry = ExpiryWorkload(rig, admin)
        for number in 0..<options.resubscribers {
            resubscribers.append(ResubscribingClient(rig, admin, "wanderer-\(number)"))
        }
        journal.allowsRefusals = options.stepsBetweenDeaths > 0
        journal.allowsFullQueues = options.hasSlowConsumers
        journal.checksOrderOfMembers =
            options.cutPerMille + options.leavePerMille + options.takeoverPerMille == 0
            && options.stepsBetweenDeaths == 0 && options.stepsBetweenHomeMoves == 0
            && !options.hasSlowConsumers
        faultInjector = FaultInjector(
            rig, admin, restSteps: options.stepsBetweenDeaths, seed: seed ^ 0xFA17)
        homeMover = HomeMover(seed: seed ^ 0x403E)
        addActors()
    }

    /// A full queue excuses no loss, except that of a slow subscriber that may be isolated.
    private static func setQueues(
        _ tenants: TenantStore, _ length: Int, _ options: SimulationOptions
    ) {
        do throws(SettingError) {
            var overrides = TenantOverrides()
            try overrides.set("SessionInboxSize", to: "\(length)")
            try overrides.set("SlowConsumerTimeoutSeconds", to: "1")
            for (name, value) in options.slowConsumerRule.settings where options.hasSlowConsumers {
                try overrides.set(name, to: value)
            }
            let wanted = overrides
            try tenants.update { table throws(SettingError) in
                try table.store(wanted, for: .standard)
            }
        } catch {
            preconditionFailure("\(error)")
        }
    }

    private func addActors() {
        if options.nodes > 1 { fresh = FreshSubscriber(rig, admin) }
        for number in 0..<options.publishers {
            actors.append(SimulatedActor(rig, "publisher-\(number)", .publisher, isStored: true))
        }
        let filters = ["t/#", "t/0", "+/1", "t/+"]
        for number in 0..<options.subscribers {
            let filter = filters[number % filters.count]
            actors.append(
                SimulatedActor(
                    rig, "subscriber-\(number)", .subscriber(filter), isStored: number % 2 == 0))
        }
        for number in 0..<options.crowd {
            actors.append(
                SimulatedActor(
                    rig, "crowd-\(number)", .subscriber("t/0"), isStored: number % 8 == 0))
        }
        for name in ["$share/a/t/#", "$share/b/t/#", "$oshare/c/t/#"] where options.members > 0 {
            let group = SimulatedGroup(
                rig, name, members: options.members, isSteadyStored: !name.contains("/b/"))
            groups.append(group)
            actors += group.members
            if options.hasSlowConsumers { slowConsumers.append(SlowConsumer(group.members[0])) }
        }
        for isStored in [true, false] where options.hasSlowConsumers {
            let actor = SimulatedActor(
                rig, isStored ? "slow-stored" : "slow-clean", .subscriber("t/#"),
                isStored: isStored,
                isLeftAlone: true)
            actors.append(actor)
            slowConsumers.append(SlowConsumer(actor))
        }
        for (number, expiry) in [0, 2, 3_600].enumerated() where number < options.willClients {
            willClients.append(
                WillClient(rig, admin, "testator-\(number)", expirySeconds: UInt32(expiry)))
        }
        if options.willClients > 0 {
            actors.append(
                SimulatedActor(rig, "heir", .subscriber(WillClient.topic), isStored: true))
        }
        for number in 0..<options.retainedCheckers {
            let start = random.below(max(options.steps, 1))
            retainedCheckers.append(RetainedChecker(rig, "prober-\(number)", start: start))
        }
    }

    // MARK: Running

    package func run() -> SimulationReport {
        while step < options.steps || awaitsGroupTraffic {
            advance(isQuiet: false)
            for actor in actors { disturb(actor) }
            checkVerifications()
        }
        var left = Self.quietStepsMax
        while left > 0, !isSettled {
            advance(isQuiet: true)
            left -= 1
        }
        // Let the deliveries in flight arrive.
        for _ in 0..<3_000 { advance(isQuiet: true) }
        drainSlowConsumers()
        if left == 0 { journal.fail("work is still pending: \(pendingWork)") }
        verify()
        if options.willClients > 0 { expiry.verify(&journal) }
        if options.resubscribers > 0 { checkAdminViews() }
        checkFinalRetained()
        for resubscriber in resubscribers { resubscriber.endVerifying(&journal) }
        checkExpiredRemoved()
        checkVerifications()
        return report()
    }

    /// On one node, a run must check a group delivery. It goes on until a group is owed one.
    private var awaitsGroupTraffic: Bool {
        guard options.nodes == 1, !groups.isEmpty, step < 2 * options.steps else { return false }
        var journal = journal
        for actor in actors where actor.kind == .publisher { journal.recordAcknowledged(actor) }
        return !groups.contains { group in
            guard let since = group.journal.since else { return false }
            return journal.acknowledged(group.innerFilter).contains {
                $0.step > since && $0.qos == .atLeastOnce
            }
        }
    }

    /// No divergence is injected here, so any finding is a divergence of a real state machine or
    /// a false alarm. Only the first is reported.
    private func checkVerifications() {
        guard !hasVerificationFault, let fault = rig.verificationFaults.first else { return }
        hasVerificationFault = true
        journal.fail(fault)
    }

    /// A slow consumer takes four messages at a time, so its backlog may need longer.
    private func drainSlowConsumers() {
        var received = -1
        for _ in 0..<Self.quietStepsMax / 300 where !slowConsumers.isEmpty {
            let total = slowConsumers.reduce(0) { $0 + $1.receivedCount }
            if total == received { return }
            received = total
            for _ in 0..<300 { advance(isQuiet: true) }
        }
    }

    /// Checks what the admin API reports about sessions and their subscriptions at the end of the
    /// run.
    private func checkAdminViews() {
        var connected = 0
        for worker in rig.rigWorkers.indices {
            guard case .snapshot(let snapshot) = admin.ask(.snapshot, worker: worker) else {
                return journal.fail("worker \(worker) returned no metrics")
            }
            connected += Int(snapshot[.sessionsLive])
        }
        if connected < actors.count {
            journal.fail("\(connected) clients are counted, \(actors.count) are connected")
        }
        for resubscriber in resubscribers { resubscriber.beginVerifying(&journal) }
        var reader = options.willClients > 0 ? [(expiry.client, true)] : []
        if let fresh { reader.append((fresh.client, true)) }
        manager.verify(
            actors.map { ($0.client, $0.isStored) } + resubscribers.map { ($0.client, true) }
                + retainedCheckers.map { ($0.client, false) }
                + willClients.map { ($0.client, $0.isStored) } + reader, &journal)
    }

    /// Checks that a subscriber that connects at the end of the run receives exactly the last
    /// retained message of each topic.
    private func checkFinalRetained() {
        let last = RetainedChecker(rig, "last", start: step)
        var wait = Self.quietStepsMax
        var left = 1_500
        while left > 0, wait > 0 {
            advance(isQuiet: true)
            last.act(step, worker: 0, settled: retained.settled(by: writers))
            if last.isSettled { left -= 1 }
            wait -= 1
        }
        last.verify(&retained)
        for failure in retained.failures { journal.fail(failure) }
    }

    /// Checks that no range still stores an expired retained message.
    private func checkExpiredRemoved() {
        forEachLeader { range, machine in
            let left = (machine as? RetainMachine)?.expiringCount ?? 0
            if left > 0 { journal.fail("\(range) keeps \(left) messages that have expired") }
        }
    }

    /// The number of outbox entries and intents that ranges have accepted and not yet completed.
    private var unfinished: Int {
        var count = 0
        forEachLeader { count += ($1 as? InboxMachine)?.metrics.unfinished ?? 0 }
        return count
    }

    private func forEachLeader(_ body: (RangeID, any RangeMachine) -> Void) {
        for rigWorker in rig.rigWorkers {
            rigWorker.worker.host.forEachMachine { range, machine in
                if range.leader == rigWorker.worker.address { body(range.id, machine) }
            }
        }
    }

    private func advance(isQuiet: Bool) {
        step += 1
        // Change a setting while clients are connected, so that their sessions must apply it.
        if step % 500 == 0 {
            Self.setQueues(tenants, options.queueLength + step / 500 % 2, options)
        }
        rig.step()
        if journal.upgradedAt == .max,
            rig.rigWorkers.allSatisfy({ $0.worker.sendBuffer.versions.active >= .budgets })
        {
            journal.upgradedAt = step
        }
        for willClient in willClients { willClient.recordMajorityStop() }
        if step % 100 == 0, let violation = rig.roleViolations.first { journal.fail(violation) }
        if options.stepsBetweenDeaths > 0 { disturbNodes(isQuiet: isQuiet) }
        if options.stepsBetweenHomeMoves > 0, !isQuiet { moveHome() }
        if rig.deaths > deaths {
            deaths = rig.deaths
            journal.recordDeath(step)
            for willClient in willClients { willClient.recordDeath() }
        }
        if rig.leaderChanges != leaderChanges {
            leaderChanges = rig.leaderChanges
            journal.recordMove(step)
        }
        for actor in actors {
            actor.receive(step, &journal)
            if actor.client.link == nil { comeBack(actor, isQuiet: isQuiet) }
            if !isQuiet, actor.canAct { act(actor) }
        }
        for index in slowConsumers.indices { slowConsumers[index].act(isQuiet: isQuiet, &random) }
        for group in groups { group.note(step) }
        if options.resubscribers > 0 {
            manager.act(step, actors, isQuiet: isQuiet, &random, &journal)
            for resubscriber in resubscribers { resubscriber.act(step, isQuiet: isQuiet, &random) }
        }
        for willClient in willClients {
            willClient.act(step, isQuiet: isQuiet, &random, &journal)
        }
        if options.willClients > 0 { expiry.act(isQuiet: isQuiet, &random, &journal) }
        fresh?.act(step, isQuiet: isQuiet, &random, &journal)
        for retainedChecker in retainedCheckers {
            retainedChecker.act(
                step, worker: Int(retainedChecker.start) % rig.rigWorkers.count,
                settled: settledQoS1)
        }
    }

    /// The acknowledged writes of the QoS 1 topics, where an acknowledgement means that the message
    /// is retained. An acknowledged QoS 2 message may still be in its publisher's outbox.
    private var settledQoS1: [String: Int] {
        retained.settled(by: writers).filter { $0.key.hasSuffix("/1") }
    }

    private var writers: [RigClient] { actors.filter { $0.kind == .publisher }.map(\.client) }

    private func comeBack(_ actor: SimulatedActor, isQuiet: Bool) {
        guard isQuiet || random.chance(percent: 20) else { return }
        actor.connect(to: random.below(rig.rigWorkers.count))
    }

    private func act(_ actor: SimulatedActor) {
        guard actor.kind == .publisher, random.chance(percent: 30) else { return }
        let qos = QoS(rawValue: UInt8(random.below(3))) ?? .atMostOnce
        // Stay below the server's limit on in-flight publishes.
        guard actor.client.sending.count < 50 else { return }
        if options.retainedCheckers > 0, qos != .atMostOnce, random.chance(percent: 20) {
            actor.retain(
                "r/\(actor.client.clientID)/\(qos.rawValue)", qos,
                isClearing: random.chance(percent: 25), &retained)
        } else {
            actor.publish("t/\(random.below(3))", qos, step, &journal)
        }
    }

    private func disturb(_ actor: SimulatedActor) {
        guard actor.client.isConnected, !actor.isLeftAlone else { return }
        let dice = random.below(1_000)
        if dice < options.cutPerMille {
            cuts += 1
            actor.cut()
        } else if dice < options.cutPerMille + options.leavePerMille {
            departures += 1
            actor.client.leave()
        } else if dice < options.cutPerMille + options.leavePerMille + options.takeoverPerMille {
            takeovers += 1
            actor.takeOver(random.below(rig.rigWorkers.count))
        }
    }

    private func moveHome() {
        let chosen = homeMover.chooseWorker(
            of: rig.rigWorkers.count, every: options.stepsBetweenHomeMoves)
        guard let chosen, rig.isServing(chosen / options.workers) else { return }
        rig.beginTurn(chosen)
        homeMover.moveReplica(of: rig.rigWorkers[chosen].worker.host)
    }

    private func disturbNodes(isQuiet: Bool) {
        faultInjector.act(step, isQuiet: isQuiet) { expiry in
            switch expiry {
            case .separated:
                journal.recordSeparation(step)
                for willClient in willClients { willClient.recordDeath() }
            case .healed: journal.recordHealing(step)
            case .returned: journal.recordReturn(step)
            }
        }
    }

    private var isSettled: Bool {
        actors.allSatisfy { $0.isSettled } && retainedCheckers.allSatisfy { $0.isSettled }
            && resubscribers.allSatisfy { $0.isSettled } && willClients.allSatisfy { $0.isSettled }
            && (options.willClients == 0 || expiry.isSettled) && manager.isSettled
            && rig.rigWorkers.allSatisfy {
                $0.worker.load.trackers == 0 && $0.worker.load.queries == 0
            }
            && fresh?.client.isConnected != false && faultInjector.isSettled && unfinished == 0
            && rig.dead.isEmpty && rig.staleMemberships.isEmpty && workersOutOfService.isEmpty
    }

    /// A link that has failed repeatedly keeps a node out for a while after it has healed (see
    /// `LinkProbation`). The final checks ask every node, so every node must first return.
    private var workersOutOfService: [WorkerAddress] {
        rig.rigWorkers.map(\.worker).filter {
            $0.host.isOver || $0.host.clusterView.outside.contains($0.address.node)
        }.map(\.address)
    }

    private var pendingWork: [String] {
        actors.filter { !$0.isSettled }.map {
            "\($0.client.clientID): connected \($0.client.isConnected), "
                + "sending \($0.client.sending.count)"
        } + rig.rigWorkers.map { "\($0.worker.load)" } + ["\(unfinished) pending in ranges"]
            + faultInjector.pendingWork + rig.staleMemberships
            + workersOutOfService.map { "\($0) is out of service" }
    }

    // MARK: Checks

    private func verify() {
        journal.repeated = Set(actors.flatMap(\.client.repeated))
        for actor in actors {
            for complaint in actor.client.complaints { journal.fail(complaint) }
            journal.checkReceived(actor)
            if actor.kind == .publisher { journal.recordAcknowledged(actor) }
        }
        let willSubscriber = actors.first { $0.filter == WillClient.topic }
        let received = Set(willSubscriber?.client.received.map(\.payload) ?? [])
        for willClient in willClients {
            willCount += willClient.verify(received: received, &journal)
        }
        for actor in actors where actor.isPlainSubscriber {
            // An isolated clean session is disconnected, so even it has no gaps.
            if options.slowConsumerRule.isolatesSlowSubscribers,
                actor.client.clientID == "slow-stored"
            {
                continue
            }
            journal.checkDelivered(actor)
            journal.checkGaps(actor)
        }
        let repeated = journal.repeated
        for group in groups {
            let owed = journal.acknowledged(group.innerFilter)
            group.verify(owed, repeated, &journal)
        }
        retained.repeated = repeated
        retained.areClocksApart = rig.areClocksApart
        for retainedChecker in retainedCheckers { retainedChecker.verify(&retained) }
        checkBooks()
        checkFaultCoverage()
    }

    /// A node loses its counters when it dies, so only runs without a death are checked.
    private func checkBooks() {
        guard rig.deaths == 0, options.stepsBetweenDeaths == 0 else { return }
        let books = DeliveryBooks(actors, journal)
        for failure in books.failures(in: rig) { journal.fail(failure) }
    }

    /// Fails the run if a configured fault or workload never occurred, because such a run does not
    /// test it.
    private func checkFaultCoverage() {
        let wanted = [
            ("cuts", options.cutPerMille, cuts), ("departures", options.leavePerMille, departures),
            ("takeovers", options.takeoverPerMille, takeovers),
            ("node faults", options.stepsBetweenDeaths, faultInjector.counts.count),
            ("checkpoints", options.checkpointBytes, checkpointCount),
            ("home moves", options.stepsBetweenHomeMoves, homeMover.startedCount),
            ("late mail", rig.rigWorkers.count > 1 ? options.lateMailPercent : 0, rig.lateBlocks),
            ("acknowledged publishes", 1, journal.acknowledgedCount),
            ("retained messages", options.retainedCheckers, retained.writeCount),
            // In a multi-node run, some seeds give the workers too few connections for this.
            ("fan-outs in slices", options.nodes > 1 ? 0 : options.fanOutSlice, slicedCount),
            (
                "connections that waited for a turn", options.nodes > 1 ? 0 : options.fanOutSlice,
                yieldedCount
            ),
            ("changed subscriptions", options.resubscribers, subscriptionChanges),
            // A short run may have none of these.
            (
                "admin responses", options.steps < 6_000 ? 0 : options.resubscribers,
                manager.responses
            ),
            ("wills", options.steps < 6_000 ? 0 : options.willClients, willCount),
            (
                "expiring messages", options.steps < 6_000 ? 0 : options.willClients,
                expiry.receivedCount
            ),
            ("group messages", options.members, groups.reduce(0) { $0 + $1.journal.receivedCount }),
            // Nodes may crash so often that every loss is allowed.
            (
                "required group deliveries", options.nodes > 1 ? 0 : options.members,
                groups.reduce(0) { $0 + $1.journal.owedCount }
            ),
        ]
        for (name, rate, count) in wanted where rate > 0 && count == 0 {
            journal.fail("this run had no \(name)")
        }
    }

    private var willCount = 0

    private var subscriptionChanges: Int { resubscribers.reduce(0) { $0 + $1.changes } }

    private var checkpointCount: Int {
        rig.rigWorkers.reduce(rig.earlierCheckpoints) {
            $0 + Int($1.worker.host.metrics.checkpoints)
        }
    }

    private var isolatedCount: Int {
        rig.rigWorkers.reduce(0) {
            $0 + Int($1.worker.eventTotals.value(.subscriberIsolated, of: .standard))
        }
    }

    private var slicedCount: Int {
        rig.rigWorkers.reduce(0) { $0 + Int($1.worker.metrics.fanOutsSliced) }
    }

    private var yieldedCount: Int {
        rig.rigWorkers.reduce(0) { $0 + Int($1.worker.metrics.inputsYielded) }
    }

    private func report() -> SimulationReport {
        var report = SimulationReport(seed: seed, digest: rig.digest)
        let received = actors.reduce(0) { $0 + $1.client.received.count }
        let connections = actors.reduce(0) { $0 + $1.client.connectionCount }
        let ranges = rig.rigWorkers.first?.worker.client.map.all.count ?? 0
        let unknown = rig.rigWorkers.reduce(0) { $0 + Int($1.worker.metrics.outcomesUnknown) }
        report.counts = [
            ("verifications", rig.verificationCounters.reduce(0) { $0 + Int($1.finished) }),
            ("steps", step), ("published", journal.sentCount),
            ("acknowledged", journal.acknowledgedCount), ("received", received),
            ("connections", connections), ("cuts", cuts), ("departures", departures),
            ("takeovers", takeovers), ("node exits", deaths),
            ("checkpoints", checkpointCount),
            ("late blocks", rig.lateBlocks),
            ("ranges", ranges),
            ("unknown outcomes", unknown), ("in slices", slicedCount), ("yielded", yieldedCount),
            ("required deliveries", journal.owedCount),
            ("required group deliveries", groups.reduce(0) { $0 + $1.journal.owedCount }),
            ("subscriptions changed", subscriptionChanges),
            ("admin responses", manager.responses),
            ("wills", willCount), ("retained", retained.writeCount),
            ("retained checked", retained.checkedCount),
            ("refused for a full queue", journal.fullQueueCount),
            ("subscribers isolated", isolatedCount),
            ("slow consumers disconnected", actors.reduce(0) { $0 + $1.client.quotaDisconnects }),
        ]
        if options.stepsBetweenDeaths > 0 {
            report.counts += NodeFault.allCases.map { ($0.rawValue, faultInjector.counts[$0] ?? 0) }
            report.counts += [
                ("faults of several nodes", faultInjector.multipleCount),
                ("voters", options.votersMax),
                ("published after SUBACK", fresh?.publishCount ?? 0),
            ]
        }
        if let roles = rig.roles {
            report.counts += [
                ("front nodes", roles.fronts.count), ("IDs reused", roles.reuseCount),
            ]
        }
        report.failures = journal.failures
        if !report.failures.isEmpty, !faultInjector.history.isEmpty {
            report.failures.append("by step: " + faultInjector.history.joined(separator: ", "))
        }
        return report
    }
}
