import Base
import MQTT

/// Publishes delayed messages to a persistent subscriber. Checks that each acknowledged one
/// arrives, in order, not early, and at QoS 2 once.
final class DelayedWorkload {
    private static let seconds = 3
    private static let topic = "$delayed/\(seconds)/late"

    private let rig: Rig
    private let sender: SteadyClient
    private let receiver: SteadyClient
    private var activeAt = Instant.zero

    init(_ rig: Rig) {
        self.rig = rig
        sender = SteadyClient(rig, "delayed-sender", .publisher, isStored: true)
        receiver = SteadyClient(rig, "delayed-receiver", .subscriber("late"), isStored: true)
    }

    var receivedCount: Int { receiver.client.received.count }
    var isSettled: Bool { rig.now > activeAt + .seconds(Self.seconds + 2) }

    /// Call this every 10 ms.
    func act(isBusy: Bool, _ random: inout SeededRandom, _ journal: inout Journal) {
        sender.act(&random, &journal)
        receiver.act(&random, &journal)
        if !sender.actor.isSettled || !receiver.actor.isSettled { activeAt = rig.now }
        guard isBusy, receiver.actor.subscribedSince != nil, sender.actor.canAct,
            sender.client.sending.count < 20,
            random.chance(percent: 2)
        else { return }
        sender.actor.publish(
            Self.topic, random.chance(percent: 50) ? .atLeastOnce : .exactlyOnce, rig.milliseconds,
            &journal)
        activeAt = rig.now
    }

    func verify(_ journal: inout Journal) {
        journal.recordAcknowledged(sender.actor)
        journal.checkReceived(receiver.actor)
        let times = receiver.actor.firstArrivals
        for message in journal.acknowledged(Self.topic)
        where times[message.payload] ?? 0 < message.step + Self.seconds * 1_000 {
            let outcome = times[message.payload].map { "came at \($0)" } ?? "is lost"
            journal.fail("\(message.payload), sent at \(message.step), \(outcome)")
        }
    }
}
