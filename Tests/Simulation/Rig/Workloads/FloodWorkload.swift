import Base
import MQTT
import Policy

private let tenant = WorkloadKind.flood.tenant

/// Two clients with short queues send each other a burst that exceeds the server's window. Their
/// acknowledgements then wait behind their own publishes. Checks that no pause blocks them for
/// good, and that nothing is lost.
final class FloodWorkload: Workload {
    static let settings = [
        "SessionInboxSize": "16", "SlowConsumerPolicy": "hold", "ReceivingMaximum": "8",
    ]
    private static let burstCount = 100

    private let world: World
    private let clients: [SteadyClient]
    private var hasSent = false

    init(_ world: World) {
        self.world = world
        // MQTT 3.1.1 tells a client no window.
        clients = (0..<2).map {
            SteadyClient(
                world.rig, in: tenant, "peer-\($0)", .subscriber("to/\($0)/+"), isStored: true,
                version: .v311)
        }
    }

    var isSettled: Bool { clients.allSatisfy(\.actor.isSettled) }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        for client in clients { client.act(&random, &journal) }
        guard !hasSent, isSettled, world.publishes(&random) else { return }
        hasSent = true
        for (number, client) in clients.enumerated() {
            let qos = random.pick([QoS.atLeastOnce, .exactlyOnce])
            for _ in 0..<Self.burstCount {
                client.actor.publish(
                    "to/\(1 - number)/\(random.below(20))", qos, retain: random.chance(percent: 5),
                    world.now, &journal)
            }
        }
    }

    func verify(_ journal: inout Journal) {
        for client in clients { journal.recordAcknowledged(client.actor) }
        for client in clients {
            journal.checkReceived(client.actor)
            journal.checkDelivered(client.actor)
        }
    }
}
