import Base
import MQTT
import NodeAPI
import Policy

private let tenant = WorkloadKind.backlogs.tenant

/// A persistent member of a shared group is far behind with QoS 1 and 2 messages. Its session
/// ends without a detach: while it is connected, or after its node has died. Checks that:
/// - The other member gets the whole backlog, except for one window of QoS 2 messages.
/// - No QoS 2 message reaches both.
final class SlowMemberWorkload: Workload {
    private static let orderCount = 120
    /// How often the slow member acknowledges a message, for each time that the workload acts.
    private static let acknowledgePercent = 8
    /// Without `busyMember`, it consumes for up to this long before the load, and then rests.
    private static let earlyMilliseconds = 1_000

    private let world: World
    private let filter: String
    private let shop: SteadyClient
    private let slow: SteadyClient
    private var other: SteadyClient?
    /// Ends the slow member's session with Clean Start.
    private let successor: RigClient
    private var ordersLeft = 0
    /// The payloads of the QoS 2 orders, in the order of the queue.
    private var exactOrders: [String] = []
    /// The largest `MaxSendWindow` that a connection of the slow member can have had.
    private var sendWindowMax = Int(UInt16.max)
    /// The slow member connects once the tenant has its setting.
    private var reconnects = false
    private var acknowledges = false
    private var hasEnded = false

    init(_ world: World) {
        self.world = world
        filter = (world.scenario.has(.unorderedGroup) ? "$share" : "$oshare") + "/billing/orders/#"
        shop = SteadyClient(world.rig, in: tenant, "shop", .publisher, isStored: true)
        slow = SteadyClient(world.rig, in: tenant, "slow", .subscriber(filter), isStored: true)
        successor = RigClient(world.rig, in: tenant, "slow")
        if world.scenario.has(.memberWindow) {
            slow.actor.receiveMaximum = UInt16(world.scenario[.memberWindow])
        }
        slow.client.defersAcknowledgements = true
    }

    func prepare() {
        if world.scenario.has(.sendWindow) {
            sendWindowMax = world.scenario[.sendWindow]
            storeSendWindow(sendWindowMax)
        }
        reconnects = true
        world.require("the slow member") { slow.actor.isSettled }
        ordersLeft = Self.orderCount
        world.require("the backlog") { ordersLeft == 0 && shop.actor.isSettled }
        let member = SteadyClient(
            world.rig, in: tenant, "other", .subscriber(filter), isStored: true)
        other = member
        world.require("the other member") { member.actor.isSettled }
        if !world.scenario.has(.busyMember) {
            consume(for: Self.earlyMilliseconds)
            reconnects = false
            acknowledges = false
            world.wait(Self.earlyMilliseconds)
        }
        world.start { [self] in endSlowMember() }
    }

    /// Lets the slow member acknowledge for up to `span`, and changes the window meanwhile.
    private func consume(for span: Int) {
        acknowledges = true
        world.wait(world.random.below(span / 2))
        if world.scenario.has(.laterSendWindow) {
            sendWindowMax = max(sendWindowMax, world.scenario[.laterSendWindow])
            storeSendWindow(world.scenario[.laterSendWindow])
        }
        world.wait(world.random.below(span / 2))
    }

    private func storeSendWindow(_ window: Int) {
        let settings = TenantOverrides(["MaxSendWindow": "\(window)", "MinSendPerSec": "1"])
        world.store(StoredTenant(name: tenant, settings: settings))
    }

    private func endSlowMember() {
        world.wait(World.patience, every: 10) { world.loadBegan != nil }
        let span = world.scenario[.loadMilliseconds]
        if world.scenario.has(.busyMember) {
            reconnects = world.random.chance(percent: 50)
            consume(for: span)
        } else {
            world.wait(world.random.below(span))
        }
        reconnects = false
        // A CONNECT that is still on its way would create a new session.
        world.wait(World.patience, every: 10) { slow.client.link == nil || slow.actor.canAct }
        let name = AdminSessionName(tenant: tenant, clientID: Array(slow.client.clientID.utf8))
        let isDeleted = world.random.chance(percent: 60)
        world.retry("the end of the slow member") {
            guard isDeleted else { return startClean() }
            let response = world.call { $0.terminate(name, publishesWill: false, $1) }.response
            return response == .done || response == .refused(.notFound)
        }
        hasEnded = true
    }

    private func startClean() -> Bool {
        successor.cut()
        successor.connect(to: world.rig.anyWorker(of: nil, &world.random))
        world.wait(World.patience, every: 10) {
            successor.receive()
            return successor.connack != nil || successor.link == nil
        }
        defer { successor.cut() }
        return successor.isConnected
    }

    var isSettled: Bool {
        (world.loadBegan == nil || hasEnded) && shop.actor.isSettled
            && other?.actor.isSettled == true
    }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        shop.act(&random, &journal)
        other?.act(&random, &journal)
        if reconnects {
            slow.act(&random, &journal)
        } else {
            slow.actor.receive(world.now, &journal)
        }
        if acknowledges, random.chance(percent: Self.acknowledgePercent) {
            slow.client.sendDeferred(1 + random.below(3))
        }
        while ordersLeft > 0, shop.canPublish {
            ordersLeft -= 1
            let qos = random.pick([QoS.atLeastOnce, .exactlyOnce, .exactlyOnce])
            let payload = shop.actor.publish("orders/new", qos, world.now, &journal)
            if qos == .exactlyOnce { exactOrders.append(payload) }
        }
    }

    func verify(_ journal: inout Journal) {
        journal.recordAcknowledged(shop.actor)
        let (confirmed, handedOver) = (slow.client.confirmed, other?.client.received ?? [])
        let window = min(Int(slow.actor.receiveMaximum), sendWindowMax)
        let counts = Dictionary(handedOver.map { ($0.payload, 1) }, uniquingKeysWith: +)
        var open = exactOrders.filter { !confirmed.contains($0) }
        // The members of an unordered group share the backlog from the start.
        if world.scenario.has(.unorderedGroup) { open.removeAll { counts[$0] != nil } }
        // MQTT forbids giving these to another member [MQTT-4.8.2-5].
        let inWindow = Set(open.prefix(window))
        for message in journal.acknowledged("orders/#") {
            journal.expectDelivery(
                confirmed.contains(message.payload) || counts[message.payload] != nil,
                isExcused: inWindow.contains(message.payload),
                "\(message.payload) was not handed over, although the window is \(window)")
        }
        let received = Set(slow.client.received.map(\.payload))
        for payload in exactOrders
        where counts[payload, default: 0] + (received.contains(payload) ? 1 : 0) > 1 {
            journal.fail("\(payload) came twice with QoS 2")
        }
    }
}
