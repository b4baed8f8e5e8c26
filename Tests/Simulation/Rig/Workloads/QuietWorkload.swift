import Base

private let tenant = WorkloadKind.quiet.tenant

/// A tenant that asks for little. Whatever the others do, it is served promptly unless a node has
/// a fault, and it loses nothing. In the end, every node serves a new client.
final class QuietWorkload: Workload {
    private static let interval = 300
    /// Outlasts a change of leader, which waits for the old leader's leases.
    private static let acknowledgementTime = 3_000

    private let world: World
    private let sender, receiver: SteadyClient
    private var sentAt = 0

    init(_ world: World) {
        self.world = world
        sender = SteadyClient(world.rig, in: tenant, "sensor", .publisher, isStored: true)
        receiver = SteadyClient(world.rig, in: tenant, "app", .subscriber("data"), isStored: true)
    }

    var isSettled: Bool { sender.actor.isSettled && receiver.actor.isSettled }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        sender.act(&random, &journal)
        receiver.act(&random, &journal)
        if sender.actor.isSettled, world.isLoaded, world.now >= sentAt + Self.interval {
            sentAt = world.now
            sender.actor.publish("data", .atLeastOnce, sentAt, &journal)
        }
        if !sender.client.sending.isEmpty, world.now > sentAt + Self.acknowledgementTime,
            !world.isDisturbed(since: sentAt)
        {
            journal.fail(
                "the publish of \(sentAt) is not acknowledged, although no node has a fault")
        }
    }

    func finish() {
        for node in world.members {
            let probe = NodeProbe(world.rig, in: tenant, world.admin, node: node)
            var random = world.scenario.random(for: "probe")
            var last: NodeProbe.Outcome?
            let isServed = world.wait(World.patience) {
                last = probe.act(&random) ?? last
                return last == .served
            }
            world.expect(isServed, "quiet: node \(node) serves no new client: \(last as Any)")
        }
    }

    func verify(_ journal: inout Journal) {

        journal.recordAcknowledged(sender.actor)
        journal.checkReceived(receiver.actor)
        journal.checkDelivered(receiver.actor)
    }
}
