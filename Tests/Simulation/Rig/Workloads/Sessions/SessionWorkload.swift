import Base
import MQTT
import Policy

private let tenant = WorkloadKind.sessions.tenant

/// Publishers, subscribers and shared groups of every QoS, whose connections are cut, closed and
/// taken over. `Journal` checks them as a black box. Times are the rig's steps.
final class SessionWorkload: Workload {
    private static let filters = ["t/#", "t/0", "+/1", "t/+"]
    private static let groupFilters = ["$share/a/t/#", "$share/b/t/#", "$oshare/c/t/#"]
    private static let inFlightMax = 50
    private static let retainedCheckerCount = 4
    private static let burstStepsMax = 60
    private static let settingInterval = 500

    private let world: World
    private let rig: Rig
    private let scenario: SimulatedScenario
    private let manager: SimulatedOperator?
    private var actors: [SimulatedActor] = []
    private var groups: [SimulatedGroup] = []
    private var slowConsumers: [SlowConsumer] = []
    /// A publisher that updates a retained topic while a new client subscribes.
    private var burst: (actor: SimulatedActor, qos: QoS, end: Int)?
    private var retained = RetainedJournal()
    private var retainedCheckers: [RetainedChecker] = []
    private var seen = (deaths: 0, dead: 0, leaderChanges: UInt64(0), isSeparated: false)

    private static func rule(of scenario: SimulatedScenario) -> SlowConsumerRule {
        SlowConsumerRule.allCases[scenario[.slowConsumerRule] % SlowConsumerRule.allCases.count]
    }

    static func settings(of scenario: SimulatedScenario, extraLength: Int = 0) -> TenantOverrides {
        guard scenario.has(.slowQueueLength) else {
            return TenantOverrides(["SessionInboxSize": "\(65_000 + extraLength)"])
        }
        var settings = rule(of: scenario).settings
        settings["SessionInboxSize"] = "\(scenario[.slowQueueLength] + extraLength)"
        settings["SlowConsumerTimeoutSeconds"] = "1"
        return TenantOverrides(settings)
    }

    init(_ world: World, _ random: inout SeededRandom) {
        self.world = world
        rig = world.rig
        scenario = world.scenario
        manager = scenario.has(.adminRequests) ? SimulatedOperator(world) : nil
        for number in 0..<2 { add("publisher-\(number)", .publisher, isStored: true) }
        for (number, filter) in Self.filters.shuffled(using: &random).enumerated() {
            add("subscriber-\(number)", .subscriber(filter), isStored: number % 2 == 0)
        }
        for number in 0..<scenario[.crowd] {
            add("crowd-\(number)", .subscriber("t/0"), isStored: number % 8 == 0)
        }
        groups = random.pick(scenario[.sharedGroups], of: Self.groupFilters).map {
            SimulatedGroup(rig, $0, members: 2, isSteadyStored: !$0.contains("/b/"))
        }
        actors += groups.flatMap(\.members)
        for member in groups.flatMap({ $0.members.dropLast() }) {
            member.client.user = "member"
            if scenario.has(.sharedWindow) {
                member.receiveMaximum = UInt16(scenario[.sharedWindow])
            }
        }
        guard scenario.has(.slowQueueLength) else { return }
        add("slow-stored", .subscriber("t/#"), isStored: true, isLeftAlone: true)
        add("slow-clean", .subscriber("t/#"), isStored: false, isLeftAlone: true)
        slowConsumers = (groups.map { $0.members[0] } + actors.suffix(2)).map(SlowConsumer.init)
    }

    private func add(
        _ name: String, _ kind: SimulatedActor.Kind, isStored: Bool, isLeftAlone: Bool = false
    ) {
        actors.append(
            SimulatedActor(
                rig, in: tenant, name, kind, isStored: isStored, isLeftAlone: isLeftAlone))
    }

    var isSettled: Bool {
        actors.allSatisfy(\.isSettled) && retainedCheckers.allSatisfy(\.isSettled)
            && manager?.isSettled != false
    }

    // MARK: Acting

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        let (step, isQuiet) = (rig.steps, !world.isLoaded)
        recordFaults(&journal)
        if !isQuiet, step % Self.settingInterval == 0 {
            changeSetting(on: random.below(rig.options.nodes))
        }
        for actor in actors {
            actor.receive(step, &journal)
            if actor.client.link == nil, random.chance(percent: 5) {
                actor.connect(to: random.below(rig.rigWorkers.count))
            }
            if actor.kind == .publisher, actor.canAct, world.publishes(&random) {
                publish(actor, &random, &journal)
            }
        }
        continueBurst(&random)
        for index in slowConsumers.indices { slowConsumers[index].act(isQuiet: isQuiet, &random) }
        for group in groups { group.note(step) }
        manager?.act(step, actors, isQuiet: isQuiet, &random, &journal)
        for checker in retainedCheckers {
            // An acknowledged QoS 2 message may still be in its publisher's outbox.
            checker.act(
                step, worker: checker.start % rig.rigWorkers.count,
                settled: settledWrites.filter { $0.key.hasSuffix("/1") })
        }
        for actor in actors where !isQuiet { disturb(actor, &random) }
    }

    /// The steady member of each group must take the topic over.
    func perform(_ action: Fault) {
        world.changeRules(of: tenant) { $0.workloadRules = [.deny("t/0", to: "member")] }
        world.wait(action.length)
        world.changeRules(of: tenant) { $0.workloadRules = [] }
    }

    private var settledWrites: [String: Int] {
        retained.settled(by: actors.filter { $0.kind == .publisher }.map(\.client))
    }

    /// Connected sessions must apply it.
    private func changeSetting(on node: Int) {
        let wanted = Self.settings(of: scenario, extraLength: rig.steps / Self.settingInterval % 2)
        let store =
            scenario.has(.inMemory) ? rig.options.tenants : rig.configuration(of: node).tenants
        try? store.update { table throws(SettingError) in
            var settings = table.storedOverrides(of: tenant) ?? TenantOverrides()
            settings.merge(wanted)
            try table.store(settings, for: tenant)
        }
    }

    private func recordFaults(_ journal: inout Journal) {
        let step = rig.steps
        let before = exchange(
            &seen,
            with: (rig.deaths, rig.dead.count, rig.leaderChanges, rig.isHoldingMail))
        if seen.deaths > before.deaths { journal.recordDeath(step) }
        if seen.dead < before.dead { journal.recordReturn(step) }
        if seen.leaderChanges != before.leaderChanges { journal.recordMove(step) }
        if seen.isSeparated, !before.isSeparated { journal.recordSeparation(step) }
        if !seen.isSeparated, before.isSeparated { journal.recordHealing(step) }
    }

    private func publish(
        _ actor: SimulatedActor, _ random: inout SeededRandom, _ journal: inout Journal
    ) {
        guard actor.client.sending.count < Self.inFlightMax else { return }
        let qos = random.pick([QoS.atMostOnce, .atLeastOnce, .exactlyOnce])
        actor.publish("t/\(random.below(3))", qos, rig.steps, &journal)
        guard scenario.has(.retainedWrites), qos != .atMostOnce, burst == nil,
            random.chance(percent: 8)
        else { return }
        burst = (actor, qos, rig.steps + random.below(Self.burstStepsMax))
        guard retainedCheckers.count < Self.retainedCheckerCount else { return }
        retainedCheckers.append(
            RetainedChecker(rig, "prober-\(retainedCheckers.count)", start: rig.steps))
    }

    private func continueBurst(_ random: inout SeededRandom) {
        guard let (actor, qos, end) = burst, rig.steps <= end, actor.canAct,
            actor.client.sending.count < Self.inFlightMax
        else { return burst = nil }
        guard random.chance(percent: 40) else { return }
        actor.retain(
            "r/\(actor.client.clientID)/\(qos.rawValue)", qos,
            isClearing: random.chance(percent: 15), &retained)
    }

    private func disturb(_ actor: SimulatedActor, _ random: inout SeededRandom) {
        guard random.below(1_000) < 3 * scenario[.churnPerMille], actor.client.isConnected,
            !actor.isLeftAlone
        else { return }
        switch random.below(3) {
        case 0: actor.cut()
        case 1: actor.client.leave()
        default: actor.takeOver(random.below(rig.rigWorkers.count))
        }
    }

    // MARK: Checks

    /// A subscriber that connects now must get exactly the last retained message of each topic.
    func finish() {
        let all = actors + (world.visitors[.sessions]?.actors ?? [])
        manager?.verify(
            all.map { ($0.client, $0.isStored) } + retainedCheckers.map { ($0.client, false) })
        guard scenario.has(.retainedWrites) else { return }
        let last = RetainedChecker(rig, "last", start: 0)
        world.require("the last subscriber") {
            last.act(rig.steps, worker: 0, settled: settledWrites)
            return last.isSettled
        }
        retainedCheckers.append(last)
    }

    func verify(_ journal: inout Journal) {
        journal.allowsFullQueues = scenario.has(.slowQueueLength)
        journal.checksOrderOfMembers =
            scenario.faults.isEmpty
            && ![
                Setting.churnPerMille, .slowQueueLength, .adminRequests, .hostFaultPercent,
                .balancer,
            ].contains(where: scenario.has)

        for actor in actors {
            for complaint in actor.client.complaints { journal.fail(complaint) }
            journal.checkReceived(actor)
            if actor.kind == .publisher { journal.recordAcknowledged(actor) }
        }
        // An isolated clean session is disconnected, so even it has no gaps.
        let isolated = Self.rule(of: scenario).isolatesSlowSubscribers ? "slow-stored" : nil
        for actor in actors where actor.isPlainSubscriber && actor.client.clientID != isolated {
            journal.checkDelivered(actor)
            journal.checkGaps(actor)
        }
        for group in groups { group.verify(&journal) }
        var retained = retained
        retained.repeated = journal.repeated
        retained.areClocksApart = rig.areClocksApart
        for checker in retainedCheckers { checker.verify(&retained) }
        for failure in retained.failures + DeliveryBooks(actors, journal).failures(in: world) {
            journal.fail(failure)
        }
    }
}
