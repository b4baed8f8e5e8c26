import Base
import MQTT

private let tenant = WorkloadKind.presence.tenant

/// Devices with a retained will, and subscribers to their status. Checks that a client ID has one
/// history: a connection's publishes, then its will, then the publishes of the next connection.
final class PresenceWorkload: Workload {
    private static let filter = "status/+"
    private static let disturbanceInterval = Duration.milliseconds(150)

    let devices: [PresenceDevice]
    private let world: World
    private let rig: Rig
    /// A persistent session and a clean one.
    private let watchers: [SteadyClient]
    /// A new subscriber, while the retained store is being read.
    private var reader: SteadyClient?
    private var due = Instant.zero

    init(_ world: World, _ random: inout SeededRandom) {
        self.world = world
        rig = world.rig
        devices = (0..<5).map { PresenceDevice(world.rig, number: $0, changesID: $0 == 4, &random) }
        watchers = (0..<2).map {
            SteadyClient(
                world.rig, in: tenant, "watcher-\($0)", .subscriber(Self.filter), isStored: $0 == 0)
        }
    }

    var isSettled: Bool {
        devices.allSatisfy { $0.isSettled } && watchers.allSatisfy { $0.actor.isSettled }
    }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        for watcher in watchers { watcher.act(&random, &journal) }
        reader?.act(&random, &journal)
        let isStopping = world.history.active.contains {
            [.shutdown, .restart, .rollingRestart, .upgrade].contains($0.kind)
        }
        for device in devices {
            if isStopping { device.mayPostponeWill = true }
            device.act(&random)
        }
        guard world.isLoaded, rig.now >= due else { return }
        due = rig.now + Self.disturbanceInterval
        let device = random.pick(devices)
        if device.isSwitchedOff {
            device.isSwitchedOff = random.chance(percent: 70)
        } else {
            device.disturb(&random)
        }
    }

    /// No device publishes any more, so only a dead device's will can still correct a status.
    func finish() {
        var wrong: [String] = []
        world.retry(
            "the right statuses: \(wrong)", within: 2_000 * Int(PresenceDevice.keepAliveSeconds)
        ) {
            reader = SteadyClient(
                rig, in: tenant, "reader", .subscriber(Self.filter), isStored: false)
            world.wait(300)
            wrong = endReading()
            return wrong.isEmpty
        }
    }

    /// Describes the statuses that are wrong in the retained store or at a subscriber.
    private func endReading() -> [String] {
        guard let reader else { return [] }
        reader.client.cut()
        self.reader = nil
        return ([reader] + watchers).flatMap { one in
            devices.filter { one === reader || !$0.changesID }.compactMap { device -> String? in
                let status = one.client.received.last { $0.topic == device.topic }?.payload ?? ""
                if device.isCurrent(status) { return nil }
                return "presence: \(one === reader ? "the store" : one.client.clientID) has "
                    + "'\(status)' for \(device.isSwitchedOff ? "dead" : "live") "
                    + "\(device.description), at \(rig.milliseconds)"
            }
        }
    }

    func verify(_ journal: inout Journal) {
        for device in devices where !device.changesID {
            for complaint in device.client.complaints { journal.fail(complaint) }
            for watcher in watchers { checkOrder(of: device, at: watcher.actor, &journal) }
            let received = watchers[0].client.received.filter { $0.topic == device.topic }
            for will in device.requiredWills {
                let copies = received.filter { $0.payload == will }
                // A replay of retained messages can repeat after a crash, but no publish can.
                let isRepeated = copies.count { !$0.isRetained } > 1 && device.qos == .exactlyOnce
                if copies.isEmpty || isRepeated {
                    journal.fail(
                        "the will '\(will)' of \(device.description) came \(copies.count) times")
                }
            }
        }
    }

    private func checkOrder(
        of device: PresenceDevice, at watcher: SimulatedActor, _ journal: inout Journal
    ) {
        var newest: (rank: PresenceDevice.Rank, payload: String) = ((0, 0), "")
        var seen = device.client.repeated
        for (message, time) in zip(watcher.client.received, watcher.receivedAt)
        where message.topic == device.topic && !message.isRetained {
            // A message that the device has resent belongs to two connections.
            guard let rank = device.ranks[message.payload], seen.insert(message.payload).inserted
            else { continue }
            if rank > newest.rank {
                // QoS 0 passes the backlog that a subscriber has after a fault.
                if message.qos == .atMostOnce, world.isDisturbed(since: time) { continue }
                newest = (rank, message.payload)
            } else if rank.connection < newest.rank.connection || newest.rank.serial == .max {
                journal.fail(
                    "history: \(watcher.client.clientID) got '\(message.payload)' after "
                        + "'\(newest.payload)' of \(device.description), at \(time)")
            }
        }
    }
}
