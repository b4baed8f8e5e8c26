import Base
import MQTT
import Policy

/// A publisher of QoS 2 messages whose program restarts in the middle of exchanges. It resumes its
/// persistent session without a store of its own, and so numbers its packets from 1 again.
final class ForgetfulPublisher {
    private static let restartPercent = 10

    private let steady: SteadyClient
    private let world: World
    private let topic: String

    init(_ world: World, in tenant: TenantName, topic: String) {
        self.world = world
        self.topic = topic
        steady = SteadyClient(world.rig, in: tenant, "forgetful", .publisher, isStored: true)
    }

    var actor: SimulatedActor { steady.actor }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        steady.act(&random, &journal)
        guard world.isLoaded, steady.canPublish else { return }
        if !actor.client.sending.isEmpty, random.chance(percent: Self.restartPercent) {
            actor.cut()
            actor.client.forgetPacketIDs()
        } else if world.publishes(&random) {
            actor.publish(topic, .exactlyOnce, world.now, &journal)
        }
    }
}
