import Base
import Policy

private let tenant = WorkloadKind.fleet.tenant

/// A backend that broadcasts commands to `FleetDevice`s, while an operator changes their rules,
/// logins and quota. The devices of further tenants have the same names, and must get nothing.
///
/// A device may miss an acknowledged command only because of its expiry, a queue that may have been
/// full, the quota or a rule, and each such loss must be counted.
final class FleetWorkload: Workload {
    private static let secretTopic = "commands/secret"
    /// Bounds the work of a run with large commands.
    private static let commandBytesMax = 1 << 20
    /// The time in which a PUBACK frees its place in the queue, while no leader moves.
    private static let acknowledgementTime = 500

    private let world: World
    private let backend: SteadyClient
    private let devices: [FleetDevice]
    private var sentBytes = 0
    /// The only user whom the rules allow to subscribe, once the logins have changed.
    private var login: String?
    /// When `secretTopic` was certainly denied, and until when it may have been.
    private var denial = 0..<0
    private var deniedFrom = Int.max
    private var deniedUntil = 0
    private var quotaSpan = 0..<0
    private var deathTimes: [Int] = []

    init(_ world: World) {
        self.world = world
        let scenario = world.scenario
        backend = SteadyClient(world.rig, in: tenant, "backend", .publisher, isStored: true)
        backend.actor.padding = scenario[.commandBytes]
        if scenario.has(.commandExpirySeconds) {
            backend.actor.expirySeconds = UInt32(scenario[.commandExpirySeconds])
        }
        devices = WorkloadKind.fleet.tenants(in: scenario).flatMap { own in
            (0..<(own == tenant ? scenario[.devices] : 1)).map {
                FleetDevice(world, in: own, "device-\($0)")
            }
        }
    }

    var isSettled: Bool { backend.actor.isSettled && devices.allSatisfy(\.actor.isSettled) }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        while deathTimes.count < world.rig.deaths { deathTimes.append(world.now) }
        backend.act(&random, &journal)
        for device in devices { device.act(&random, &journal) }
        guard backend.canPublish, sentBytes < Self.commandBytesMax, world.publishes(&random) else {
            return
        }
        sentBytes += backend.actor.padding
        let payload = backend.actor.publish(
            random.pick(["commands/all", "commands/all", Self.secretTopic]), .atLeastOnce,
            world.now, &journal)
        if payload.contains(Self.secretTopic), world.scenario.has(.denyTopic), deniedUntil == 0 {
            journal.denied.insert(payload)
        }
    }

    // MARK: Actions

    func perform(_ action: Fault) {
        switch action.kind {
        case .denyTopic:
            deniedFrom = min(deniedFrom, world.now)
            storeRules(deniesSecret: true)
            let start = world.now
            world.wait(action.length)
            denial = start..<world.now
            storeRules(deniesSecret: false)
            deniedUntil = world.now
        case .changeLogins: changeLogins()
        case .quota:
            let start = world.now
            world.store(
                StoredTenant(
                    name: tenant,
                    settings: TenantOverrides([
                        "TotalPersistentSessionSpaceBytes": "\(action.amount)"
                    ])))
            world.wait(action.length)
            world.store(StoredTenant(name: tenant, settings: TenantOverrides()))
            quotaSpan = start..<world.now
        default: break
        }
    }

    /// The sessions of sleeping devices keep the old login, which the new rules deny.
    private func changeLogins() {
        let clients = devices.map(\.actor.client).filter { $0.tenant == tenant }
        let links = clients.compactMap(\.link)
        for client in clients {
            client.user = "renamed"
            client.cut()
        }
        world.require("the old connections to end") { links.allSatisfy(world.rig.isForgotten) }
        // A queue drops a denied command while it takes its device for connected, and a fault of
        // nodes delays the news that the connection has ended.
        var steadySince = world.now
        world.require("the queues to learn of it", within: 4 * World.patience) {
            if world.history.isRecovering { steadySince = world.now }
            return world.now >= steadySince + Self.acknowledgementTime
        }
        login = "renamed"
        storeRules(deniesSecret: false)
    }

    private func storeRules(deniesSecret: Bool) {
        var rules = [
            TenantPolicy.Rule(isAllowing: true, action: "publish", filter: "#"),
            .allow("commands/#", to: login),
        ]
        if deniesSecret {
            rules.insert(.deny(Self.secretTopic), at: 0)
            rules.insert(
                .init(isAllowing: false, action: "publish", filter: FleetDevice.willTopic), at: 0)
        }
        world.changeRules(of: tenant) {
            $0.isDefaultAllow = false
            $0.workloadRules = rules
        }
    }

    // MARK: Checks

    func verify(_ journal: inout Journal) {
        journal.allowsFullQueues = world.scenario.has(.queueLength) || world.scenario.has(.quota)

        journal.recordAcknowledged(backend.actor)
        let commands = journal.acknowledged("commands/#")
        var missingCount = 0
        for device in devices {
            let actor = device.actor
            let (name, arrivals) = (actor.client.clientID, actor.firstArrivals)
            for complaint in actor.client.complaints { journal.failRegardless(complaint) }
            guard actor.client.tenant == tenant else {
                if !arrivals.isEmpty {
                    journal.failRegardless(
                        "\(name) of \(actor.client.tenant) got another tenant's message")
                }
                continue
            }
            journal.checkReceived(actor)
            let queue = QueueJournal(
                journal.messages("commands/#"), device, settled: settled, mayLinger: mayLinger)
            for command in commands {
                journal.expectDelivery(
                    arrivals[command.payload] != nil,
                    isExcused: mayLose(command, queue),
                    "\(name) lost '\(command.payload)' of \(command.step) without a reason")
                guard let time = arrivals[command.payload] else {
                    if !mayExpireUncounted(command) { missingCount += 1 }
                    continue
                }
                if command.payload.contains(Self.secretTopic), denial.contains(command.step),
                    denial.contains(time)
                {
                    journal.fail(
                        "\(name) got '\(command.payload)' at \(time), although a rule denied it")
                }
            }
        }
        let counted = world.dropCount(of: tenant)
        if counted < missingCount {
            journal.fail("\(missingCount) commands are missing, but \(counted) drops are counted")
        }
    }

    private func settled(_ time: Int) -> Int {
        let scenario = world.scenario
        guard !scenario.has(.hostFaultPercent) else { return .max }
        let movesLeaders =
            scenario.has(.balancer) || scenario.has(.rangeChanges) || scenario.has(.homeMoves)
        return world.history.endOfCalm(
            movesLeaders ? World.spreadTime : Self.acknowledgementTime, from: time)
    }

    /// A leader counts an expiry when it applies its entry, so the count can die with the leader.
    private func mayExpireUncounted(_ command: SentMessage) -> Bool {
        guard world.scenario.has(.commandExpirySeconds) else { return false }
        // The expiry is rounded to seconds.
        let lifetime = 1_000 * world.scenario[.commandExpirySeconds]
        let start = command.step + lifetime - 1_000
        let end = settled(command.acknowledgedAt + lifetime + 1_000)
        return deathTimes.contains { start <= $0 && $0 <= end }
    }

    private func mayLinger(_ command: SentMessage) -> Bool {
        world.scenario.has(.dropsOldest) || world.scenario.has(.commandExpirySeconds)
            || command.payload.contains(Self.secretTopic) && world.scenario.has(.denyTopic)
    }

    private func mayLose(_ command: SentMessage, _ queue: QueueJournal) -> Bool {
        let scenario = world.scenario
        let dropsOldest = scenario.has(.dropsOldest)
        let queued = command.step...min(queue.passedAt(command.payload), world.now)
        if command.payload.contains(Self.secretTopic), queued.lowerBound <= deniedUntil,
            queued.upperBound >= deniedFrom
        {
            return true
        }
        // The expiry is rounded to seconds.
        if scenario.has(.commandExpirySeconds),
            queued.count > 1_000 * (scenario[.commandExpirySeconds] - 1)
        {
            return true
        }
        // With `dropOldest`, a later message displaces this one.
        if quotaSpan.overlaps(dropsOldest ? queued : command.step...command.acknowledgedAt) {
            return true
        }
        let length = scenario[.queueLength]
        return length > 0
            && queue.mayOverflow(command.payload, length: length, dropsOldest: dropsOldest)
    }
}
