import Base
import MQTT

/// A device that connects to any node for each reading, and has a will. It leaves, vanishes or
/// takes its own connection over, often before its PUBACK, and never repeats a reading.
///
/// Each will enters the `Journal` behind its connection's readings. The subscribers' checks of
/// order therefore cover the whole history of the client ID.
final class Sensor {
    private enum Phase {
        case asleep(until: Int)
        case connecting
        case measuring(until: Int)
        /// It ends its connection at that time, or when it has its PUBACKs.
        case sending(until: Int)
        case leaving
    }

    /// Longer than the delay of a will.
    private static let longSleep = 1_200
    private static let retryTime = 250

    let actor: SimulatedActor
    private let world: World
    private let topic: String
    private var phase = Phase.asleep(until: 0)
    /// The will of the current connection, and when that began.
    private var will: (payload: String, topic: String, step: Int)?

    /// Every second one has a persistent session.
    init(_ world: World, number: Int, topic: String) {
        self.world = world
        self.topic = topic
        actor = SimulatedActor(
            world.rig, in: WorkloadKind.direct.tenant, "sensor-\(number)", .publisher,
            isStored: number % 2 == 1, version: number % 3 == 2 ? .v311 : .v5)
    }

    private var client: RigClient { actor.client }

    var isSettled: Bool { if case .asleep = phase { true } else { false } }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        actor.receive(world.now, &journal)
        if client.link == nil, !isSettled {
            recordWill(&journal)
            if case .leaving = phase { return rest(&random) }
            return phase = .asleep(until: world.now + Self.retryTime)
        }
        switch phase {
        case .asleep(let end): if world.isLoaded, world.now >= end { connect(&random) }
        case .connecting:
            if actor.canAct { phase = .measuring(until: world.now + random.pick([0, 3, 12, 45])) }
        case .measuring(let end): if world.now >= end { publish(&random, &journal) }
        case .sending(let end):
            if world.now >= end || client.sending.isEmpty { depart(&random, &journal) }
        case .leaving: break
        }
    }

    private func connect(_ random: inout SeededRandom) {
        let payload = "\(client.clientID) will 1 \(client.connectionCount)"
        // A will for the same queue would hide a reading that overtakes an earlier one.
        let willTopic = random.chance(percent: 70) ? topic : "unread"
        actor.will = nil
        if random.chance(percent: 75) {
            will = (payload, willTopic, world.now)
            actor.will = WillMessage(
                topic: Array(willTopic.utf8), payload: Array(payload.utf8), qos: .atLeastOnce,
                retain: false)
            actor.will?.delayInterval = client.version == .v5 && random.chance(percent: 25) ? 1 : 0
        }
        client.forgetSession()
        actor.takeOver(world.rig.anyWorker(of: nil, &random))
        phase = .connecting
    }

    private func publish(_ random: inout SeededRandom, _ journal: inout Journal) {
        for _ in 0..<(random.chance(percent: 5) ? 3 : 1) {
            actor.publish(topic, .atLeastOnce, world.now, &journal)
        }
        phase = .sending(until: random.chance(percent: 25) ? world.now + random.below(8) : .max)
    }

    private func depart(_ random: inout SeededRandom, _ journal: inout Journal) {
        recordWill(&journal)
        // PUBACKs that are still on their way are never read.
        switch random.below(client.sending.isEmpty ? 4 : 2) {
        case 0 where world.isLoaded: connect(&random)
        case 0, 1:
            actor.cut()
            rest(&random)
        default:
            client.leave()
            phase = .leaving
        }
    }

    private func rest(_ random: inout SeededRandom) {
        let span = random.chance(percent: 2) ? Self.longSleep : random.pick([0, 5, 40])
        phase = .asleep(until: world.now + span)
    }

    private func recordWill(_ journal: inout Journal) {
        guard let (payload, topic, step) = will.take() else { return }
        journal.recordSent(
            payload, topic: topic, qos: .atLeastOnce, step: step, connection: client.connectionCount
        )
        // A new leader of its range publishes it again.
        journal.repeated.insert(payload)
    }
}
