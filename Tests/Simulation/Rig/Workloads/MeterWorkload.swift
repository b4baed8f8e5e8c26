import Base
import MQTT

private let tenant = WorkloadKind.meters.tenant

/// Retained readings on full disks, in a tenant whose forgotten session has used up its share.
/// Checks that:
/// - A persistent backend gets every reading that was acknowledged, and stays connected.
/// - A gateway that cannot be refused does not make a log take all the space that is left.
final class MeterWorkload: Workload {
    /// A tenant may always use a 32nd of this, which is less than the forgotten session holds.
    static let queueBudget = 4 << 20
    private static let forgottenBytes = 200_000
    private static let freeBytes = 4 << 20
    /// The gateway sends this many updates whenever the workload acts, which is 2.4 MB a second.
    private static let updateCount = 8
    private static let updateBytes = 3_000

    private let world: World
    private let meter: SteadyClient
    private let backend: SteadyClient
    private let gateway: SteadyClient
    /// What each node's log had written when all nodes began to refuse messages.
    private var writtenBefore: [Int]?

    init(_ world: World) {
        self.world = world
        let rig = world.rig
        meter = SteadyClient(rig, in: tenant, "meter", .publisher, isStored: true)
        gateway = SteadyClient(rig, in: tenant, "gateway", .publisher, isStored: false)
        backend = SteadyClient(rig, in: tenant, "backend", .subscriber("meter/#"), isStored: true)
        for disk in rig.disks { disk.freeBytesWhenFull = UInt64(Self.freeBytes) }
    }

    func prepare() {
        let forgotten = RigClient(world.rig, in: tenant, "forgotten")
        forgotten.connect(to: 0, expirySeconds: 3_600)
        let request = forgotten.subscribe(["logs"], qos: .atLeastOnce)
        world.require("the forgotten session") {
            forgotten.receive()
            return forgotten.responses[request] != nil && isSettled
        }
        forgotten.cut()
        gateway.client.publish("logs", "log", qos: .atLeastOnce, padding: Self.forgottenBytes)
        for number in 0..<Self.updateCount {
            gateway.client.publish("state/\(number)", "first", qos: .atLeastOnce, retain: true)
        }
    }

    var isSettled: Bool { [meter, backend, gateway].allSatisfy(\.actor.isSettled) }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        for steady in [meter, backend, gateway] { steady.act(&random, &journal) }
        if backend.client.quotaDisconnects > 0 { journal.fail("the backend was disconnected") }
        if meter.canPublish, world.publishes(&random) {
            meter.actor.publish("meter/1", .atLeastOnce, retain: true, world.now, &journal)
        }
        let loads = world.members.compactMap { world.rig.monitor?.processes[$0]?.load }
        guard world.isLoaded, loads.allSatisfy(\.isDiskFull), gateway.actor.canAct else {
            return writtenBefore = nil
        }
        for number in 0..<Self.updateCount {
            gateway.client.publish(
                "state/\(number)", "update", retain: true, padding: Self.updateBytes)
        }
        checkLogs(&journal)
    }

    private func checkLogs(_ journal: inout Journal) {
        let disks = world.rig.disks
        let before = writtenBefore ?? disks.map(\.writtenBytes)
        writtenBefore = disks.allSatisfy(\.isFull) ? before : nil
        for (disk, start) in zip(disks, before) where disk.writtenBytes - start > Self.freeBytes {
            journal.fail("the log of \(disk.node) has used up the reserve")
        }
    }

    func verify(_ journal: inout Journal) {
        journal.recordAcknowledged(meter.actor)
        journal.checkDelivered(backend.actor)
    }
}
