import Base
import MQTT

private let tenant = WorkloadKind.order.tenant

/// Publishers that keep sending through every outage, and their subscribers. Checks that messages
/// arrive in order across topics and without gaps, however long they had to wait.
///
/// While no node or link fails, every QoS 0 message must arrive too.
final class OrderWorkload: Workload {
    static let filter = "order/#"
    /// Each burst has a retained message, one on a topic whose routes are not cached, and one that
    /// has nothing of its own to wait for.
    private static let burstCount = 3
    private static let interval = Duration.milliseconds(400) * burstCount
    private static let qos0Interval = Duration.milliseconds(20)
    /// The milliseconds in which a QoS 0 message arrives, even if leaders move.
    private static let qos0Time = 1_500
    private static let inFlightMax = 60

    private let world: World
    private let rig: Rig
    private var publishers: [(steady: SteadyClient, qos: QoS)] = []
    private var subscribers: [SteadyClient] = []
    /// Nil in a version that takes a reused packet ID for a repeat.
    private let forgetful: ForgetfulPublisher
    private var due = Instant.zero
    private var qos0Due = Instant.zero

    init(_ world: World) {
        self.world = world
        rig = world.rig
        forgetful = ForgetfulPublisher(world, in: tenant, topic: "order/restarts")
        let kinds: [(ProtocolVersion, QoS)] = [
            (.v5, .exactlyOnce), (.v311, .atLeastOnce), (.v311, .exactlyOnce), (.v5, .atLeastOnce),
        ]
        for (number, (version, qos)) in kinds.enumerated() {
            let name = "sender-\(number)"
            publishers.append(
                (
                    SteadyClient(
                        rig, in: tenant, name, .publisher, isStored: true, version: version), qos
                ))
        }
        subscribers = (0..<3).map {
            SteadyClient(
                rig, in: tenant, "receiver-\($0)", .subscriber(Self.filter), isStored: $0 > 0)
        }
        for subscriber in subscribers { subscriber.actor.retainHandling = .doNotSend }
    }

    var isConnected: Bool {
        publishers.allSatisfy { $0.steady.actor.canAct }
            && subscribers.allSatisfy { $0.actor.isSettled }
    }

    var isSettled: Bool { isConnected && senders.allSatisfy(\.isSettled) }

    private var senders: [SimulatedActor] {
        publishers.map(\.steady.actor) + [forgetful.actor]
    }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        for subscriber in subscribers { subscriber.act(&random, &journal) }
        forgetful.act(&random, &journal)
        let isDue = world.isLoaded && rig.now >= due
        if isDue { due = rig.now + Self.interval }
        for (steady, qos) in publishers {
            steady.act(&random, &journal)
            if isDue, steady.actor.canAct, steady.client.sending.count < Self.inFlightMax {
                let time = rig.milliseconds
                steady.actor.publish("order/state", qos, retain: true, time, &journal)
                steady.actor.publish("order/new/\(time)", qos, time, &journal)
                steady.actor.publish("order/data", qos, time, &journal)
            }
        }
        guard sendsQoS0, isConnected, rig.now >= qos0Due else { return }
        qos0Due = rig.now + Self.qos0Interval
        let sender = publishers[random.below(2)].steady.actor
        let payload = sender.publish("order/data", .atMostOnce, rig.milliseconds, &journal)
        journal.recordAcknowledged(payload)
    }

    private var sendsQoS0: Bool {
        guard world.isLoaded, let began = world.loadBegan, world.scenario.has(.rangeChanges),
            !world.isDisturbed(since: 0)
        else { return false }
        return world.scenario.faults.allSatisfy {
            !$0.kind.strikesNodes || world.now + Self.qos0Time < began + $0.start
        }
    }

    func verify(_ journal: inout Journal) {
        for sender in senders {
            for complaint in sender.client.complaints { journal.fail(complaint) }
            journal.recordAcknowledged(sender)
        }
        for subscriber in subscribers {
            journal.checkReceived(subscriber.actor)
            journal.checkDelivered(subscriber.actor)
            journal.checkGaps(subscriber.actor)
        }
    }
}
