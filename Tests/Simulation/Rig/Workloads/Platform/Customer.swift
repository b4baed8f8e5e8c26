import Base
import MQTT
import Policy

/// The clients of one tenant of a `PlatformWorkload`. All customers use the same client IDs and
/// topics, so only the tenant tells their messages apart.
final class Customer {
    private static let topicCount = 3
    private static let willTopic = "readings/will"
    /// A fault may refuse a device, which is then replaced.
    private static let devicesMax = 12
    private static let devicesAtOnce = 2

    let tenant: TenantName
    private let world: World
    private let ledger: PlatformLedger
    private let gateway: SteadyClient
    /// A will that this subscriber gets was published, and so is owed to the sink.
    private let witness: SteadyClient?
    /// Each connects once, and has a will.
    private var devices: [(client: RigClient, will: String, since: Int)] = []
    private var deviceCount = 0
    private var sentCount = 0
    private var answeredCount = 0
    private var witnessedCount = 0
    private(set) var joinedAt: Int?

    init(_ tenant: TenantName, hasWills: Bool, _ world: World, _ ledger: PlatformLedger) {
        (self.tenant, self.world, self.ledger) = (tenant, world, ledger)
        gateway = SteadyClient(world.rig, in: tenant, "gateway", .publisher, isStored: true)
        witness =
            hasWills
            ? SteadyClient(world.rig, in: tenant, "app", .subscriber("readings/#"), isStored: true)
            : nil
    }

    private var actors: [SimulatedActor] { [gateway, witness].compactMap { $0?.actor } }

    var isSettled: Bool { joinedAt == nil || actors.allSatisfy(\.isSettled) && devices.isEmpty }

    var canPublish: Bool { gateway.canPublish }

    /// When the oldest publish without an answer was sent.
    var waitingSince: Int? { gateway.client.sending.first?.message.sentAt }

    func join() { joinedAt = joinedAt ?? world.now }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        guard joinedAt != nil else { return }
        gateway.act(&random, &journal)
        let client = gateway.client
        for payload in client.acknowledgedInOrder.dropFirst(answeredCount) {
            ledger.recordAnswer(
                payload, isAccepted: client.acknowledged[payload]?.isFailure != true)
        }
        answeredCount = client.acknowledgedInOrder.count
        guard let witness else { return }
        witness.act(&random, &journal)
        for message in witness.client.received.dropFirst(witnessedCount)
        where message.topic == Self.willTopic {
            ledger.recordAnswer(message.payload, isAccepted: true)
        }
        witnessedCount = witness.client.received.count
        moveDevices(&random)
    }

    /// `branch` is the first level of the topic. Returns the payload.
    @discardableResult
    func publish(
        _ branch: String, _ qos: QoS, padding: Int = 0, _ random: inout SeededRandom,
        _ journal: inout Journal
    ) -> String {
        let topic = "\(branch)/\(random.below(Self.topicCount))"
        let payload = "\(tenant) \(topic) \(qos.rawValue) \(sentCount)"
        sentCount += 1
        journal.recordSent(
            payload, topic: topic, qos: qos, step: world.now,
            connection: gateway.client.connectionCount)
        ledger.recordSent(payload, to: topic, in: tenant, qos: qos)
        gateway.client.publish(topic, payload, qos: qos, padding: padding)
        return payload
    }

    /// Call it before the tenant is deleted.
    func expectDeletion() { for actor in actors { actor.mayLoseSession = true } }

    /// The clients return as those of the next tenant of this name.
    func beginAgain() {
        for actor in actors { actor.forgetSession() }
        for device in devices { device.client.cut() }
        devices = []
    }

    private func moveDevices(_ random: inout SeededRandom) {
        for (client, will, since) in devices {
            client.receive()
            guard !world.isLoaded || random.chance(percent: 1) else { continue }
            // A node with a fault may have lost the connection before the client notices that.
            if client.isConnected, !world.isDisturbed(since: since) { ledger.postpone(will) }
            client.cut()
        }
        devices.removeAll { $0.client.link == nil }
        guard world.isLoaded, devices.count < Self.devicesAtOnce, deviceCount < Self.devicesMax,
            random.chance(percent: 2)
        else { return }
        deviceCount += 1
        let client = RigClient(world.rig, in: tenant, "device-\(deviceCount)")
        let will = "\(tenant) will \(deviceCount)"
        ledger.recordSent(will, to: Self.willTopic, in: tenant, qos: nil)
        client.connect(
            to: world.rig.anyWorker(of: nil, &random), expirySeconds: random.pick([0, 3_600])
        ) {
            $0.will = WillMessage(
                topic: Array(Self.willTopic.utf8), payload: Array(will.utf8), qos: .atLeastOnce,
                retain: false)
        }
        devices.append((client, will, world.now))
    }
}
