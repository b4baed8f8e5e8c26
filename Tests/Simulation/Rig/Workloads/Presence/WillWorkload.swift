import Base

/// A `WillClient` with each kind of session, and the subscriber of their wills.
final class WillWorkload: Workload {
    private static let faultInterval = 500

    private let world: World
    private let clients: [WillClient]
    private let heir: SteadyClient
    private var faultDue = 0
    private var deaths = 0

    init(_ world: World) {
        self.world = world
        clients = [0, 2, 3_600].map {
            WillClient(world.rig, world.admin, "testator-\($0)", expirySeconds: $0)
        }
        heir = SteadyClient(
            world.rig, in: WorkloadKind.wills.tenant, "heir", .subscriber(WillClient.topic),
            isStored: true)
    }

    var isSettled: Bool { heir.actor.isSettled && clients.allSatisfy(\.isSettled) }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        heir.act(&random, &journal)
        if exchange(&deaths, with: world.rig.deaths) != deaths
            || world.history.isRecovering && world.now >= faultDue
        {
            faultDue = world.now + Self.faultInterval
            for client in clients { client.recordDeath() }
        }
        for client in clients {
            client.recordMajorityStop()
            client.act(world.now, isQuiet: !world.isLoaded, &random, &journal)
        }
    }

    func verify(_ journal: inout Journal) {
        let received = Set(heir.client.received.map(\.payload))
        for client in clients { client.verify(received: received, &journal) }
        journal.checkReceived(heir.actor)
        journal.checkDelivered(heir.actor)
    }
}
