import Base
import Policy
import SinkRuntime

private let tenant = WorkloadKind.idle.tenant

/// A sink that is quiet when the faults begin, and that gets a message only after each long pause.
/// A quiet sink is reviewed every 30 s, so each of these checks needs a wake-up:
/// - While the cluster serves, a message arrives promptly, also if the sink's owner has died.
/// - While no node has a fault, a change of the definition is promptly in force.
final class IdleSinkWorkload: Workload {
    /// A sink is quiet after five seconds, which each node notices in its next review.
    private static let pause = 7_500
    private static let silenceMax = 4_000

    private let world: World
    private let sender: SteadyClient
    private let destination = ModelDestination()
    private var random: SeededRandom
    private var delivered: Set<String> = []
    private var order = ArrivalOrder()
    private var dueCount = 0
    /// When the sink last had no reason to be late.
    private var excusedAt = 0
    private var isOperating = false

    init(_ world: World) {
        self.world = world
        random = world.scenario.random(for: "idle script")
        sender = SteadyClient(world.rig, in: tenant, "sensor", .publisher, isStored: true)
        world.services.connectors[tenant] = { [destination] in
            ModelDestination.Connection(destination, $0)
        }
    }

    func prepare() {
        let partitions = 1 + random.below(3)
        define(partitions: partitions)
        world.wait(Self.pause)
        world.start { [self] in
            world.wait(World.patience) { world.isLoaded }
            isOperating = true
            world.wait(random.below(Self.pause)) { !world.isLoaded }
            repeat {
                if random.chance(percent: 25) { define(partitions: partitions) }
                dueCount += 1 + random.below(3)
            } while !world.wait(Self.pause, until: { !world.isLoaded }) && !world.isOver
            isOperating = false
        }
    }

    private func define(partitions: Int) {
        let start = world.now
        world.put(
            .sink, in: tenant,
            [
                #""topics": ["data/#", "other/\#(start)"]"#, #""custom": {"name": "model"}"#,
                #""partitions": \#(partitions)"#,
            ])
        world.expect(
            world.now <= start + Self.silenceMax || world.isDisturbed(since: start),
            "idle: the change of \(start) came into force late")
    }

    var isSettled: Bool { sender.actor.isSettled && dueCount == 0 && !isOperating }

    private var isComplete: Bool {
        sender.client.acknowledged.allSatisfy { $1.isFailure || delivered.contains($0) }
    }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        sender.act(&random, &journal)
        if dueCount > 0, sender.canPublish {
            dueCount -= 1
            sender.actor.publish("data/\(random.below(6))", .atLeastOnce, world.now, &journal)
        }
        for arrival in exchange(&destination.arrivals, with: [])
        where delivered.insert(arrival.payload).inserted {
            if let last = order.record(arrival.payload, key: arrival.topic, journal) {
                journal.fail("\(arrival.payload) came after \(last)")
            }
        }
        if isComplete || world.isDisturbed(since: world.now) && !world.history.mustServe {
            excusedAt = world.now
        }
        if world.now > excusedAt + Self.silenceMax {
            journal.fail("a message has waited since \(excusedAt), although the cluster serves")
        }
    }

    func finish() {
        world.wait(Self.pause)
        dueCount += 1
        world.require("the last message of the idle sink") { isSettled && isComplete }
    }

    func verify(_ journal: inout Journal) {
        journal.recordAcknowledged(sender.actor)
        for message in journal.acknowledged("data/#") {
            journal.expectDelivery(
                delivered.contains(message.payload), "\(message.payload) is lost")
        }
    }
}
