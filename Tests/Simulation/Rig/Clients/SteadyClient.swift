import Base
import MQTT
import Policy

/// A client that never disconnects by itself. When the server closes its connection, it reconnects
/// and resends what is unacknowledged.
final class SteadyClient {
    private static let inFlightMax = 20
    private static let retryInterval = Duration.milliseconds(250)

    let actor: SimulatedActor
    private let rig: Rig
    /// If nil, each connection goes to a random node.
    private let node: Int?
    private var retriesAt = Instant.zero

    init(
        _ rig: Rig, in tenant: TenantName, _ name: String, _ kind: SimulatedActor.Kind,
        isStored: Bool, node: Int? = nil,
        version: ProtocolVersion = .v5
    ) {
        self.rig = rig
        self.node = node
        actor = SimulatedActor(rig, in: tenant, name, kind, isStored: isStored, version: version)
    }

    var client: RigClient { actor.client }

    /// Whether it is connected, and its window of publishes has room.
    var canPublish: Bool { actor.canAct && client.sending.count < Self.inFlightMax }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        actor.receive(rig.milliseconds, &journal)
        guard client.link == nil, rig.now >= retriesAt else { return }
        retriesAt = rig.now + Self.retryInterval
        actor.connect(to: rig.anyWorker(of: node, &random))
    }
}
