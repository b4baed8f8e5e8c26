import Base
import Broker
import Inbox
import KV
import MQTT
import Policy
import Retain

/// What happened in a run, and what was wrong.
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

/// One node's workers under clients that come and go, from a seed: first safety under faults, then
/// everybody comes back and everything open must end.
///
/// The workload acts, `Journal` judges from outside; neither knows the other's rules.
package final class SimulationRun {
    private let options: SimulationOptions
    private let seed: UInt64
    private let rig: Rig
    private var random: SeededRandom
    private var actors: [SimulatedActor] = []
    private var journal = Journal()
    private var retained = RetainedJournal()
    private var groups: [SimulatedGroup] = []
    private var probers: [Prober] = []
    private var wanderers: [Wanderer] = []
    private var testators: [Testator] = []
    private var slowConsumers: [SlowConsumer] = []
    private let door: RigDoor
    private let news: BriefNews
    private var fresh: FreshSubscriber?
    private let manager: SimulatedOperator
    private let tenants: TenantStore
    private var step = 0
    private var cuts = 0
    private var departures = 0
    private var takeovers = 0
    private var deaths = 0
    private var leaderChanges: UInt64 = 0
    private let disturber: NodeDisturber

    /// Steps until everything open must have ended.
    private static let quietStepsMax = 40_000

    package init(seed: UInt64, _ options: SimulationOptions = SimulationOptions()) {
        let options = options.varied(by: seed)
        self.seed = seed
        self.options = options
        random = SeededRandom(seed: seed ^ 0xAC70)
        var parts = RigOptions()
        parts.nodes = options.nodes
        parts.votersMax = options.votersMax
        parts.copiesMax = options.copiesMax
        parts.mimicsShell = options.nodes > 1
        parts.workers = options.workers
        parts.matchVisits = options.matchVisits
        parts.hostFaultPercent = options.hostFaultPercent
        parts.splitsMax = options.splitsMax
        parts.lateMailPercent = options.lateMailPercent
        parts.lateAnswerPercent = options.lateAnswerPercent
        // A node without event sinks builds no events, so both kinds of node are simulated.
        parts.keepsEvents = seed % 4 != 0
        if options.checkpointBytes > 0 { parts.layerBytesMax = options.checkpointBytes }
        tenants = parts.tenants
        Self.setQueues(tenants, options.queueLength)
        if options.fanOutSlice > 0 {
            parts.fanOut.slice = options.fanOutSlice
            parts.fanOut.receiversAtOnce = options.fanOutSlice
            parts.fanOut.turnDeliveries = options.fanOutSlice
        }
        rig = Rig(seed: seed, parts)
        door = RigDoor(rig)
        manager = SimulatedOperator(rig, door)
        news = BriefNews(rig, door)
        for number in 0..<options.wanderers {
            wanderers.append(Wanderer(rig, door, "wanderer-\(number)"))
        }
        journal.allowsRefusals = options.stepsBetweenDeaths > 0
        journal.allowsFullQueues = options.hasSlowConsumers
        journal.judgesOrderOfMembers =
            options.cutPerMille + options.leavePerMille + options.takeoverPerMille == 0
            && options.stepsBetweenDeaths == 0 && !options.hasSlowConsumers
        disturber = NodeDisturber(
            rig, door, restSteps: options.stepsBetweenDeaths, seed: seed ^ 0xFA17)
        addActors()
    }

    /// A full queue excuses no loss: the publisher must have been refused.
    private static func setQueues(_ tenants: TenantStore, _ length: Int) {
        do throws(SettingError) {
            var overrides = TenantOverrides()
            try overrides.set("SessionInboxSize", to: "\(length)")
            try overrides.set("SlowConsumerTimeoutSeconds", to: "1")
            let wanted = overrides
            try tenants.update { table throws(SettingError) in
                try table.store(wanted, for: .standard)
            }
        } catch {
            preconditionFailure("\(error)")
        }
    }

    private func addActors() {
        if options.nodes > 1 { fresh = FreshSubscriber(rig, door) }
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
        for (number, expiry) in [0, 2, 3_600].enumerated() where number < options.testators {
            testators.append(
                Testator(rig, door, "testator-\(number)", expirySeconds: UInt32(expiry)))
        }
        if options.testators > 0 {
            actors.append(
                SimulatedActor(rig, "heir", .subscriber(Testator.topic), isStored: true))
        }
        for number in 0..<options.probers {
            let start = random.below(max(options.steps, 1))
            probers.append(Prober(rig, "prober-\(number)", start: start))
        }
    }

    // MARK: Running

    package func run() -> SimulationReport {
        while step < options.steps {
            advance(isQuiet: false)
            for actor in actors { disturb(actor) }
        }
        var left = Self.quietStepsMax
        while left > 0, !isSettled {
            advance(isQuiet: true)
            left -= 1
        }
        // What is on its way to subscribers still arrives.
        for _ in 0..<3_000 { advance(isQuiet: true) }
        drainSlowConsumers()
        if left == 0 { journal.fail("not everything ended: \(openEnds)") }
        judge()
        if options.testators > 0 { news.judge(&journal) }
        if options.wanderers > 0 { askAtTheEnd() }
        lookAtTheEnd()
        lookIntoStores()
        return report()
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

    /// What is said of sessions, and of their subscriptions, when everything is over.
    private func askAtTheEnd() {
        var connected = 0
        for worker in rig.places.indices {
            guard case .figures(let figures) = door.ask(.figures, worker: worker) else {
                return journal.fail("worker \(worker) does not say how it is")
            }
            connected += Int(figures[.sessionsLive])
        }
        if connected < actors.count {
            journal.fail("\(connected) clients are counted, \(actors.count) are connected")
        }
        for wanderer in wanderers { wanderer.judge(&journal) }
        var reader = options.testators > 0 ? [(news.client, true)] : []
        if let fresh { reader.append((fresh.client, true)) }
        manager.judge(
            actors.map { ($0.client, $0.isStored) } + wanderers.map { ($0.client, true) }
                + probers.map { ($0.client, false) }
                + testators.map { ($0.client, $0.isStored) } + reader, &journal)
    }

    /// Who comes when everything is over finds exactly the last retained message of each topic.
    private func lookAtTheEnd() {
        let last = Prober(rig, "last", start: step)
        var wait = Self.quietStepsMax
        var left = 1_500
        while left > 0, wait > 0 {
            advance(isQuiet: true)
            last.act(step, worker: 0, settled: retained.settled(by: writers))
            if last.isSettled { left -= 1 }
            wait -= 1
        }
        last.judge(&retained)
        for failure in retained.failures { journal.fail(failure) }
    }

    /// Ranges keep nothing whose time is over.
    private func lookIntoStores() {
        forEachLeader { range, machine in
            let left = (machine as? RetainMachine)?.expiringCount ?? 0
            if left > 0 { journal.fail("\(range) keeps \(left) messages that have expired") }
        }
    }

    /// What ranges took upon themselves and have not done yet: outboxes and intents.
    private var unfinished: Int {
        var count = 0
        forEachLeader { count += ($1 as? InboxMachine)?.metrics.unfinished ?? 0 }
        return count
    }

    private func forEachLeader(_ body: (RangeID, any RangeMachine) -> Void) {
        for place in rig.places {
            place.worker.host.forEachMachine { range, machine in
                if range.leader == place.worker.place { body(range.id, machine) }
            }
        }
    }

    private func advance(isQuiet: Bool) {
        step += 1
        // Settings change under clients that are connected: their sessions hear of it.
        if step % 500 == 0 { Self.setQueues(tenants, options.queueLength + step / 500 % 2) }
        rig.step()
        if options.stepsBetweenDeaths > 0 { disturbNodes(isQuiet: isQuiet) }
        if rig.deaths > deaths {
            deaths = rig.deaths
            journal.noteDeath(step)
            for testator in testators { testator.noteDeath() }
        }
        if rig.leaderChanges != leaderChanges {
            leaderChanges = rig.leaderChanges
            journal.noteMove(step)
        }
        for actor in actors {
            actor.receive(step, &journal)
            if actor.client.link == nil { comeBack(actor, isQuiet: isQuiet) }
            if !isQuiet, actor.canAct { act(actor) }
        }
        for index in slowConsumers.indices { slowConsumers[index].act(isQuiet: isQuiet, &random) }
        for group in groups { group.note(step) }
        if options.wanderers > 0 {
            manager.act(step, actors, isQuiet: isQuiet, &random, &journal)
            for wanderer in wanderers { wanderer.act(step, isQuiet: isQuiet, &random) }
        }
        for testator in testators {
            testator.act(step, isQuiet: isQuiet, &random, &journal)
        }
        if options.testators > 0 { news.act(isQuiet: isQuiet, &random, &journal) }
        fresh?.act(step, isQuiet: isQuiet, &random, &journal)
        for prober in probers {
            prober.act(
                step, worker: Int(prober.start) % rig.places.count, settled: settledQoS1)
        }
    }

    /// What is acknowledged of the topics on which an acknowledgement means that it is retained: a
    /// QoS 2 message may still be in its publisher's outbox.
    private var settledQoS1: [String: Int] {
        retained.settled(by: writers).filter { $0.key.hasSuffix("/1") }
    }

    private var writers: [RigClient] { actors.filter { $0.kind == .publisher }.map(\.client) }

    private func comeBack(_ actor: SimulatedActor, isQuiet: Bool) {
        guard isQuiet || random.chance(percent: 20) else { return }
        actor.connect(to: random.below(rig.places.count))
    }

    private func act(_ actor: SimulatedActor) {
        guard actor.kind == .publisher, random.chance(percent: 30) else { return }
        let qos = QoS(rawValue: UInt8(random.below(3))) ?? .atMostOnce
        // Fewer than the server takes at once.
        guard actor.client.sending.count < 50 else { return }
        if options.probers > 0, qos != .atMostOnce, random.chance(percent: 20) {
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
            actor.takeOver(random.below(rig.places.count))
        }
    }

    private func disturbNodes(isQuiet: Bool) {
        disturber.act(step, isQuiet: isQuiet) { news in
            switch news {
            case .separated:
                journal.noteSeparation(step)
                for testator in testators { testator.noteDeath() }
            case .healed: journal.noteHealing(step)
            case .returned: journal.noteReturn(step)
            }
        }
    }

    private var isSettled: Bool {
        actors.allSatisfy { $0.isSettled } && probers.allSatisfy { $0.isSettled }
            && wanderers.allSatisfy { $0.isSettled } && testators.allSatisfy { $0.isSettled }
            && (options.testators == 0 || news.isSettled) && manager.isSettled
            && rig.places.allSatisfy {
                $0.worker.load.trackers == 0 && $0.worker.load.questions == 0
            }
            && fresh?.client.isConnected != false && disturber.isSettled && unfinished == 0
    }

    private var openEnds: [String] {
        actors.filter { !$0.isSettled }.map {
            "\($0.client.clientID): connected \($0.client.isConnected), "
                + "sending \($0.client.sending.count)"
        } + rig.places.map { "\($0.worker.load)" } + ["\(unfinished) left to do by ranges"]
            + disturber.openEnds
    }

    // MARK: Judging

    private func judge() {
        journal.repeated = Set(actors.flatMap(\.client.repeated))
        for actor in actors {
            for complaint in actor.client.complaints { journal.fail(complaint) }
            journal.judgeReceived(actor)
            if actor.kind == .publisher { journal.noteAcknowledged(actor) }
        }
        let heir = actors.first { $0.filter == Testator.topic }
        let received = Set(heir?.client.received.map(\.payload) ?? [])
        for testator in testators {
            willCount += testator.judge(received: received, &journal)
        }
        for actor in actors where actor.isPlainSubscriber {
            journal.judgeDelivered(actor)
            journal.judgeGaps(actor)
        }
        let repeated = journal.repeated
        for group in groups {
            let owed = journal.acknowledged(group.innerFilter)
            group.judge(owed, repeated, &journal)
        }
        retained.repeated = repeated
        retained.areClocksApart = rig.areClocksApart
        for prober in probers { prober.judge(&retained) }
        checkThatItHappened()
    }

    /// A run without the faults that it was to have proves nothing.
    private func checkThatItHappened() {
        let wanted = [
            ("cuts", options.cutPerMille, cuts), ("departures", options.leavePerMille, departures),
            ("takeovers", options.takeoverPerMille, takeovers),
            ("faults of nodes", options.stepsBetweenDeaths, disturber.counts.count),
            ("checkpoints", options.checkpointBytes, checkpointCount),
            ("late mail", rig.places.count > 1 ? options.lateMailPercent : 0, rig.lateBlocks),
            ("acknowledged publishes", 1, journal.acknowledgedCount),
            ("retained messages", options.probers, retained.writeCount),
            // The workers of several nodes have too few connections for every seed.
            ("fan-outs in slices", options.nodes > 1 ? 0 : options.fanOutSlice, slicedCount),
            (
                "connections that waited for a turn", options.nodes > 1 ? 0 : options.fanOutSlice,
                yieldedCount
            ),
            ("changed subscriptions", options.wanderers, wandererChanges),
            // A short run has few that must come.
            (
                "answers to the operator", options.steps < 6_000 ? 0 : options.wanderers,
                manager.answers
            ),
            ("wills", options.steps < 6_000 ? 0 : options.testators, willCount),
            ("brief messages", options.steps < 6_000 ? 0 : options.testators, news.receivedCount),
            ("group messages", options.members, groups.reduce(0) { $0 + $1.journal.receivedCount }),
            // Nodes may die so often that each loss has an excuse.
            (
                "messages owed to groups", options.nodes > 1 ? 0 : options.members,
                groups.reduce(0) { $0 + $1.journal.owedCount }
            ),
        ]
        for (name, rate, count) in wanted where rate > 0 && count == 0 {
            journal.fail("this run had no \(name)")
        }
    }

    private var willCount = 0

    private var wandererChanges: Int { wanderers.reduce(0) { $0 + $1.changes } }

    private var checkpointCount: Int {
        rig.places.reduce(rig.earlierCheckpoints) { $0 + Int($1.worker.host.metrics.checkpoints) }
    }

    private var slicedCount: Int {
        rig.places.reduce(0) { $0 + Int($1.worker.metrics.fanOutsSliced) }
    }

    private var yieldedCount: Int {
        rig.places.reduce(0) { $0 + Int($1.worker.metrics.inputsYielded) }
    }

    private func report() -> SimulationReport {
        var report = SimulationReport(seed: seed, digest: rig.digest)
        let received = actors.reduce(0) { $0 + $1.client.received.count }
        let connections = actors.reduce(0) { $0 + $1.client.connectionCount }
        let ranges = rig.places.first?.worker.client.map.all.count ?? 0
        let unknown = rig.places.reduce(0) { $0 + Int($1.worker.metrics.outcomesUnknown) }
        report.counts = [
            ("steps", step), ("published", journal.sentCount),
            ("acknowledged", journal.acknowledgedCount), ("received", received),
            ("connections", connections), ("cuts", cuts), ("departures", departures),
            ("takeovers", takeovers), ("deaths", deaths),
            ("checkpoints", checkpointCount),
            ("late blocks", rig.lateBlocks),
            ("ranges", ranges),
            ("unknown outcomes", unknown), ("in slices", slicedCount), ("yielded", yieldedCount),
            ("owed deliveries", journal.owedCount),
            ("owed to groups", groups.reduce(0) { $0 + $1.journal.owedCount }),
            ("subscriptions changed", wandererChanges), ("operator answered", manager.answers),
            ("wills", willCount), ("retained", retained.writeCount),
            ("retained looked for", retained.lookedFor),
            ("refused for a full queue", journal.fullQueueCount),
            ("slow consumers disconnected", actors.reduce(0) { $0 + $1.client.quotaDisconnects }),
        ]
        if options.stepsBetweenDeaths > 0 {
            report.counts += NodeFault.allCases.map { ($0.rawValue, disturber.counts[$0] ?? 0) }
            report.counts += [
                ("faults of several nodes", disturber.multipleCount), ("voters", options.votersMax),
                ("published behind SUBACK", fresh?.publishCount ?? 0),
            ]
        }
        report.failures = journal.failures
        if !report.failures.isEmpty, !disturber.history.isEmpty {
            report.failures.append("by step: " + disturber.history.joined(separator: ", "))
        }
        return report
    }
}
