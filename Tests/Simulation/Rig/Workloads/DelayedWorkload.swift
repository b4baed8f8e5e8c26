import Base
import MQTT

private let tenant = WorkloadKind.delayed.tenant

/// Publishes delayed messages to a persistent subscriber. Checks that each acknowledged one
/// arrives, in order, not early, and at QoS 2 once.
final class DelayedWorkload: Workload {
    private static let seconds = 2
    private static let topic = "$delayed/\(seconds)/late"

    private let world: World
    private let rig: Rig
    private let sender: SteadyClient
    private let receiver: SteadyClient

    init(_ world: World) {
        self.world = world
        rig = world.rig
        sender = SteadyClient(rig, in: tenant, "delayed-sender", .publisher, isStored: true)
        receiver = SteadyClient(
            rig, in: tenant, "delayed-receiver", .subscriber("late"), isStored: true)
    }

    var isSettled: Bool { sender.actor.isSettled && receiver.actor.isSettled }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        sender.act(&random, &journal)
        receiver.act(&random, &journal)
        guard sender.canPublish, world.publishes(&random)
        else { return }
        sender.actor.publish(
            Self.topic, random.chance(percent: 50) ? .atLeastOnce : .exactlyOnce, rig.milliseconds,
            &journal)
    }

    func verify(_ journal: inout Journal) {
        journal.recordAcknowledged(sender.actor)
        journal.checkReceived(receiver.actor)
        let times = receiver.actor.firstArrivals
        for message in journal.acknowledged(Self.topic) {
            let outcome = times[message.payload].map { "came at \($0)" } ?? "is lost"
            journal.expectDelivery(
                times[message.payload] ?? 0 >= message.step + Self.seconds * 1_000,
                "\(message.payload), sent at \(message.step), \(outcome)")
        }
    }
}
