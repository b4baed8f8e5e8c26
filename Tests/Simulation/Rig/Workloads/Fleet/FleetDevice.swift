import Base
import MQTT
import Policy

/// A device with a persistent session that receives commands, may upload pictures, and sleeps.
final class FleetDevice {
    static let willTopic = "gone"
    private static let retryInterval = 250

    let actor: SimulatedActor
    /// When it noticed that a connection had ended.
    private(set) var connectionEnds: [Int] = []
    private let world: World
    private var wasConnected = false
    private var wakesAt = 0
    private var hasUploaded = false

    init(_ world: World, in tenant: TenantName, _ name: String) {
        self.world = world
        actor = SimulatedActor(
            world.rig, in: tenant, name, .subscriber("commands/#"), isStored: true)
        actor.will = WillMessage(
            topic: Array(Self.willTopic.utf8), payload: [], qos: .atLeastOnce, retain: false)
        actor.padding = world.scenario[.uploadBytes]
        actor.client.acknowledgesEarly = world.scenario.has(.earlyAcknowledgements)
        if world.scenario.has(.linkBytesPerSecond) {
            actor.client.slowLink = SlowLink(bytesPerSecond: world.scenario[.linkBytesPerSecond])
        }
    }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        actor.receive(world.now, &journal)
        if wasConnected, actor.client.link == nil {
            wasConnected = false
            connectionEnds.append(world.now)
        }
        if actor.client.link == nil, world.now >= wakesAt {
            wasConnected = true
            wakesAt = world.now + Self.retryInterval
            actor.connect(to: world.rig.anyWorker(of: nil, &random))
        }
        guard world.isLoaded else { return wakesAt = min(wakesAt, world.now + Self.retryInterval) }
        guard actor.isSettled else { return }
        if actor.padding > 0, !hasUploaded {
            hasUploaded = true
            actor.publish("pictures", .atLeastOnce, world.now, &journal)
        } else if world.scenario.has(.sleepMilliseconds), random.chance(percent: 1) {
            actor.client.cut()
            wakesAt = world.now + random.below(world.scenario[.sleepMilliseconds])
        }
    }
}
