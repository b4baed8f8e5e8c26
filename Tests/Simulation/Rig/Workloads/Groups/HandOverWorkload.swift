import Base
import MQTT

private let tenant = WorkloadKind.handovers.tenant

/// A persistent member of two `$oshare` groups has a backlog in each. It returns with Clean Start,
/// and joins only the group in which it was alone. Checks that:
/// - The other group's two members get its whole backlog.
/// - Without faults of nodes, each publisher's backlog reaches one of them, in order. Sensors go on
///   publishing throughout, and none of their messages overtakes an older one.
/// - The member gets nothing of what it has discarded.
final class HandOverWorkload: Workload {
    private static let shared = "$oshare/workers/jobs/#"
    private static let own = "$oshare/alone/notes/#"
    private static let jobCount = 12
    /// In milliseconds.
    private static let readingIntervalMax = 30
    /// Smaller than one publisher's backlog, so that messages without a tag would spread.
    private static let window: UInt16 = 4

    private let world: World
    private let devices: [SteadyClient]
    private let sensors: [SteadyClient]
    private var sensorsDue = 0
    private var members: [SteadyClient] = []
    private let old: RigClient
    private var hasBacklog = false
    private var hasPublished = false
    /// When the old member returns, and the SUBSCRIBE that follows its CONNECT.
    private var returnsAt: Int?
    private var request: UInt16?

    init(_ world: World) {
        self.world = world
        devices = (0..<4).map {
            SteadyClient(world.rig, in: tenant, "device-\($0)", .publisher, isStored: true)
        }
        sensors = (0..<6).map {
            SteadyClient(world.rig, in: tenant, "sensor-\($0)", .publisher, isStored: $0 % 2 == 0)
        }
        old = RigClient(world.rig, in: tenant, "old")
    }

    func prepare() {
        world.retry("the old member") {
            old.connect(to: 0, expirySeconds: 3_600)
            let request = old.subscribe([Self.shared, Self.own], qos: .atLeastOnce)
            world.wait(World.patience) {
                old.receive()
                return old.responses[request] != nil || old.link == nil
            }
            defer { old.cut() }
            return old.responses[request]?.contains(where: \.isFailure) == false
        }
        hasBacklog = true
        world.require("the backlog") { hasPublished && isSettled }
        members = (0..<2).map {
            SteadyClient(
                world.rig, in: tenant, "member-\($0)", .subscriber(Self.shared), isStored: true)
        }
        for member in members { member.actor.receiveMaximum = Self.window }
    }

    private var hasReturned: Bool {
        old.isConnected && request.flatMap { old.responses[$0]?.first }?.isFailure == false
    }

    var isSettled: Bool {
        (devices + sensors + members).allSatisfy(\.actor.isSettled)
            && (returnsAt == nil || hasReturned)
    }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        for steady in devices + sensors + members { steady.act(&random, &journal) }
        if hasBacklog, !hasPublished, devices.allSatisfy(\.actor.canAct) { publish(&journal) }
        if world.isLoaded, world.now >= sensorsDue { publishReadings(&random, &journal) }
        if world.isLoaded, returnsAt == nil {
            returnsAt = world.now + random.below(world.scenario[.loadMilliseconds])
        }
        guard let due = returnsAt else { return }
        old.receive()
        if let message = old.received.first {
            journal.fail("the old member got \(message.payload) after a clean start")
        }
        let isRefused = request.flatMap { old.responses[$0]?.first }?.isFailure == true
        guard world.now >= due, old.link == nil || isRefused else { return }
        returnsAt = world.now + 250
        old.cut()
        old.connect(
            to: world.rig.anyWorker(of: nil, &random), expirySeconds: random.pick([0, 3_600]))
        request = old.subscribe([Self.own], qos: .atLeastOnce)
    }

    private func publish(_ journal: inout Journal) {
        hasPublished = true
        for (number, device) in devices.enumerated() {
            for _ in 0..<Self.jobCount {
                device.actor.publish("jobs/\(number)", .atLeastOnce, world.now, &journal)
            }
            device.actor.publish("notes/\(number)", .atLeastOnce, world.now, &journal)
        }
    }

    /// The sensors begin when all members have joined, because a join moves publishers too.
    private func publishReadings(_ random: inout SeededRandom, _ journal: inout Journal) {
        sensorsDue = world.now + 1 + random.below(Self.readingIntervalMax)
        let number = random.below(sensors.count)
        for _ in 0...random.below(3) where sensors[number].canPublish {
            sensors[number].actor.publish("jobs/live/\(number)", .atLeastOnce, world.now, &journal)
        }
    }

    func verify(_ journal: inout Journal) {
        for device in devices + sensors { journal.recordAcknowledged(device.actor) }
        let received = Set(members.flatMap(\.client.received).map(\.payload))
        for message in journal.acknowledged("jobs/#") {
            journal.expectDelivery(
                received.contains(message.payload), "\(message.payload) was not handed over")
        }
        guard !world.isDisturbed(since: 0) else { return }
        let topics = members.map { Set($0.client.received.map(\.topic)) }
        for topic in topics[0].intersection(topics[1]).sorted() where !topic.hasPrefix("jobs/live/")
        {
            journal.fail("\(topic) was split between the members")
        }
        for member in members {
            var (order, seen) = (ArrivalOrder(), Set<String>())
            for message in member.client.received where seen.insert(message.payload).inserted {
                guard let last = order.record(message.payload, journal) else { continue }
                journal.fail("\(message.payload) came after \(last)")
            }
        }
    }
}
