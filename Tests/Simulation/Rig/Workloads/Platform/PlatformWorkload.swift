import Base
import MQTT
import Policy
import SinkRuntime

private let tenant = WorkloadKind.platform.tenant

/// One real sink for all tenants, with customers that come and go. Its destination is a
/// `ModelDestination`, or a subscriber in the workload's own tenant.
///
/// `PlatformLedger` and `FairnessChecker` judge the messages. This type checks that:
/// - The other customers' messages arrive while the dead letters of one are full.
/// - The backlog ends, and no queue outlives the sink.
final class PlatformWorkload: Workload {
    /// The customer that floods the sink, and the one whose messages the destination refuses.
    static let flooder = WorkloadKind.platform.tenant(numbered: 1)
    static let poisoner = WorkloadKind.platform.tenant(numbered: 2)
    /// The messages of a batch in a scenario with a flood.
    static let floodBatch = 5

    /// The longer flood exceeds what a queue keeps in memory.
    private static let floodMessages = [600, 1_300]
    private static let floodPadding = 2_000
    /// The outage in which a flood builds up.
    private static let floodOutageTime = 3_000
    /// The customers that exist before the load. The others join during it.
    private static let firstCustomers = 2
    /// Together, all customers send as much as this many publishers of other workloads.
    private static let publisherCount = 4
    /// The customers publish for this long around each action, whether the load lasts or not.
    private static let burstTime = 400
    private static let burstPercent = 30
    /// The destination answers a batch after this time at the latest.
    private static let stallTimeMax = 8_000

    private let world: World
    private let ledger: PlatformLedger
    private let sink: PlatformOperator
    private let customers: [Customer]
    private let destination = ModelDestination()
    private let backend: SteadyClient?
    private var fairness: FairnessChecker
    private var backendCount = 0
    private var importedAt = Int.max
    private var burstEnd = 0
    private var floodLeft = 0
    /// The actions that hold the sink up now, and the time for which all have done so.
    private var obstacleCount = 0
    private var obstacleTime = 0
    /// The customers that are being replaced.
    private var leaving: Set<TenantName> = []
    /// Messages that are acknowledged from this time on may meet the last deletion of the sink.
    private var closedAt = Int.max

    /// The customer that a `replaceCustomer` concerns.
    static func customer(of action: Fault) -> TenantName {
        WorkloadKind.platform.tenant(numbered: 1 + abs(action.amount) / 3 % 3)
    }

    init(_ world: World) {
        self.world = world
        let ledger = PlatformLedger(world)
        self.ledger = ledger
        sink = PlatformOperator(world, ledger)
        fairness = FairnessChecker(world)
        customers = WorkloadKind.platform.tenants(in: world.scenario).enumerated().dropFirst().map {
            Customer($1, hasWills: $0 == 2 || $0 == 3, world, ledger)
        }
        backend =
            world.scenario.has(.republishes)
            ? SteadyClient(world.rig, in: tenant, "backend", .subscriber("#"), isStored: true) : nil
        destination.refusesByClosing = world.scenario.has(.refusesByClosing)
        world.services.connectors[tenant] = { [destination] in
            ModelDestination.Connection(destination, $0)
        }
        if world.scenario.has(.takesAllTopics) { watchOtherWorkloads() }
    }

    /// MQTT 3.x acknowledges a denied message too. Other messages may expire or be cancelled.
    private func watchOtherWorkloads() {
        let deleted = world.scenario.faults.filter { $0.kind == .deleteTenant }.map(\.tenant)
        world.rig.observeAcceptance = { [ledger] client, message, topic in
            let workload = WorkloadKind(of: client.tenant)
            guard workload != .platform, !deleted.contains(workload), client.version == .v5,
                message.expirySeconds ?? .max > World.patience, !message.topic.hasPrefix("$")
            else { return }
            ledger.recordForeign(
                message.payload, to: topic, in: client.tenant, sentAt: message.sentAt)
        }
    }

    func prepare() {
        for customer in customers.prefix(Self.firstCustomers) { customer.join() }
        if let backend {
            world.store(StoredTenant(name: tenant, settings: TenantOverrides()))
            world.require("the backend") { backend.actor.isSettled }
        }
        if !world.scenario.has(.importSink) { define() }
    }

    private func define() {
        sink.define()
        importedAt = min(importedAt, world.now)
    }

    var isSettled: Bool { customers.allSatisfy(\.isSettled) && backend?.actor.isSettled != false }

    // MARK: Clients

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        let loadTime = world.loadBegan.map { world.now - $0 } ?? -1
        for (index, customer) in customers.enumerated() {
            if loadTime >= world.scenario[.loadMilliseconds] * index / customers.count {
                customer.join()
            }
            customer.act(&random, &journal)
            publish(as: customer, &random, &journal)
            if !leaving.contains(customer.tenant) { fairness.check(customer, &journal) }
        }
        readBackend(&random, &journal)
        for arrival in exchange(&destination.arrivals, with: []) {
            guard let message = ledger.record(arrival, &journal) else { continue }
            fairness.record(message, partition: arrival.partition, &journal)
            if customers.first(where: { $0.tenant == message.tenant })?.joinedAt ?? 0 > importedAt {
                world.reach(.newTenantInSink)
            }
        }
        if obstacleCount == 0, closedAt == .max {
            fairness.check(waiting: ledger.waiting(), &journal)
        }
    }

    private func publish(
        as customer: Customer, _ random: inout SeededRandom, _ journal: inout Journal
    ) {
        while customer.tenant == Self.flooder, floodLeft > 0, customer.canPublish {
            floodLeft -= 1
            let padding = world.scenario.has(.shortTenantQueues) ? Self.floodPadding : 0
            customer.publish("readings", .atLeastOnce, padding: padding, &random, &journal)
        }
        let isBursting = world.now < burstEnd && random.chance(percent: Self.burstPercent)
        guard customer.canPublish, isBursting || world.publishes(&random),
            random.below(customers.count) < Self.publisherCount
        else { return }
        let payload = customer.publish(
            random.pick(["readings", "readings", "readings", "alarms", "other"]),
            random.pick([.atLeastOnce, .atLeastOnce, .exactlyOnce]), &random, &journal)
        if customer.tenant == Self.poisoner,
            random.chance(percent: world.scenario[.customerPoisonPercent])
        {
            destination.poison.insert(payload)
        }
    }

    private func readBackend(_ random: inout SeededRandom, _ journal: inout Journal) {
        guard let backend else { return }
        backend.act(&random, &journal)
        for message in backend.client.received.dropFirst(backendCount) {
            let name = String(message.topic.prefix { $0 != "/" })
            destination.arrivals.append(
                ModelDestination.Arrival(
                    topic: String(message.topic.dropFirst(name.count + 1)),
                    payload: message.payload,
                    tenant: TenantName(name)))
            world.reach(.republishedToBackend)
        }
        backendCount = backend.client.received.count
    }

    // MARK: Actions

    func perform(_ action: Fault) {
        burstEnd = world.now + Self.burstTime
        switch action.kind {
        case .importSink: define()
        case .changeFilters where sink.record != nil:
            sink.takesAlarms.toggle()
            define()
        case .pauseSink where sink.record != nil:
            obstruct {
                sink.setPaused(true)
                world.wait(action.length)
                sink.setPaused(false)
            }
        case .replaceSink where sink.record != nil:
            ledger.purge(nil, sink.delete)
            world.wait(action.length / 4)
            define()
        case .platformOutage: duringOutage { world.wait(action.length) }
        case .floodSink: flood(variant: abs(action.amount))
        case .replaceCustomer: replaceCustomer(action)
        default: break
        }
        burst()
    }

    private func burst() {
        burstEnd = world.now + Self.burstTime
        world.wait(Self.burstTime)
    }

    /// The sink's pause after failures is at most about as long as they have lasted.
    private func obstruct(_ body: () -> Void) {
        let start = world.now
        obstacleCount += 1
        body()
        obstacleCount -= 1
        obstacleTime += world.now - start
        fairness.excusedUntil = world.now + obstacleTime
    }

    private func duringOutage(_ body: () -> Void) {
        obstruct {
            destination.outageCount += 1
            body()
            destination.outageCount -= 1
        }
    }

    private func flood(variant: Int) {
        floodLeft = Self.floodMessages[variant / 6 % 2]
        defer { floodLeft = 0 }
        guard variant % 3 != 0 else {
            world.wait(Self.floodOutageTime) { floodLeft == 0 }
            return
        }
        duringOutage {
            world.wait(Self.floodOutageTime - Self.burstTime)
            burst()
            let isHeld = customers[0].waitingSince.map { $0 < world.now - Self.burstTime } == true
            if world.scenario.has(.shortTenantQueues), isHeld || ledger.refusedCount > 0 {
                world.reach(.tenantQueueFull)
            }
        }
    }

    /// The sink may have read the customer's messages ahead, or wait for their confirmation.
    private func replaceCustomer(_ action: Fault) {
        guard let customer = customers.first(where: { $0.tenant == Self.customer(of: action) }),
            leaving.insert(customer.tenant).inserted
        else { return }
        defer { leaving.remove(customer.tenant) }
        func replace() {
            burst()
            customer.expectDeletion()
            ledger.purge(customer.tenant) {
                sink.replace(customer.tenant)
                customer.beginAgain()
            }
            burst()
        }
        switch abs(action.amount) % 3 {
        case 1:
            duringOutage {
                replace()
                world.wait(World.spreadTime)
            }
        case 2:
            obstruct {
                destination.stalledUntil = world.rig.now + .milliseconds(Self.stallTimeMax)
                replace()
                burst()
                destination.stalledUntil = .zero
            }
        default: replace()
        }
    }

    // MARK: The end

    func finish() {
        guard let record = sink.record else { return world.fail("platform: the sink is missing") }
        closedAt = world.now
        let hasPoison = world.scenario.has(.customerPoisonPercent)
        awaitMessages { !hasPoison || $0 != Self.poisoner }
        if hasPoison {
            sink.acceptsAllLetters = true
            define()
        }
        awaitDrain()
        for customer in customers.prefix(3) {
            let letters = world.letters(of: .connector(record, tenant: customer.tenant))
            ledger.record(letters: letters, of: customer.tenant, poison: destination.poison)
        }
        awaitMessages { _ in true }
        checkDeletion()
    }

    private func awaitMessages(of isWanted: (TenantName) -> Bool) {
        var missing: [(key: String, message: PlatformLedger.Message)] = []
        world.retry(
            "\(missing.count) messages in the sink for all tenants, such as "
                + "\(missing.first?.key ?? ""), sent at \(missing.first?.message.sentAt ?? 0)"
        ) {
            missing = ledger.missing(before: closedAt).filter { isWanted($0.message.tenant) }
            return missing.isEmpty
        }
    }

    private func awaitDrain() {
        var partitions: [ConnectorStatus.Partition]?
        world.retry("the sink for all tenants to drain: \(partitions?.map(\.report) ?? [])") {
            partitions = sink.status()?.partitions
            return partitions?.allSatisfy { $0.queue.isBacklogKnown && $0.queue.messages == 0 }
                == true
        }
    }

    private func checkDeletion() {
        world.history.recordStart(of: Fault(kind: .replaceSink))
        sink.delete()
        var queues: [String]?
        world.retry("the queues of the deleted sink to go: \(queues?.sorted() ?? [])") {
            queues = sink.queues()
            return queues?.isEmpty == true
        }
    }

    func verify(_ journal: inout Journal) { ledger.verify(before: closedAt, &journal) }
}
