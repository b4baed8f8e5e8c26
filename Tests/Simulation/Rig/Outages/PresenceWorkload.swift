import Base
import MQTT

/// Devices with a retained will, and subscribers to their status. Checks that a client ID has one
/// history: a connection's publishes, then its will, then the publishes of the next connection.
final class PresenceWorkload {
    private static let filter = "status/+"
    private static let disturbanceInterval = Duration.milliseconds(150)

    let devices: [PresenceDevice]
    /// Until this instant, devices lose their connections at random.
    var disturbsUntil = Instant.zero
    private let rig: Rig
    /// A persistent session and a clean one.
    private let watchers: [SteadyClient]
    /// A new subscriber, while the retained store is being read.
    private var reader: SteadyClient?
    private var due = Instant.zero

    init(_ rig: Rig, _ random: inout SeededRandom) {
        self.rig = rig
        devices = (0..<12).map { PresenceDevice(rig, number: $0, changesID: $0 >= 9, &random) }
        watchers = (0..<2).map {
            SteadyClient(rig, "watcher-\($0)", .subscriber(Self.filter), isStored: $0 == 0)
        }
    }

    var isSettled: Bool {
        devices.allSatisfy { $0.isSettled } && watchers.allSatisfy { $0.actor.isSettled }
    }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        for watcher in watchers { watcher.act(&random, &journal) }
        reader?.act(&random, &journal)
        for device in devices { device.act(&random) }
        guard rig.now < disturbsUntil, rig.now >= due else { return }
        due = rig.now + Self.disturbanceInterval
        devices[random.below(devices.count)].disturb(&random)
    }

    func beginReading() {
        reader = SteadyClient(rig, "reader", .subscriber(Self.filter), isStored: false)
    }

    /// Describes the statuses that are wrong in the retained store or at a subscriber.
    func endReading() -> [String] {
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
                let count = received.count { $0.payload == will }
                if count == 0 || count > 1 && device.qos == .exactlyOnce {
                    journal.fail("the will '\(will)' of \(device.description) came \(count) times")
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
                newest = (rank, message.payload)
            } else if rank.connection < newest.rank.connection || newest.rank.serial == .max {
                journal.fail(
                    "history: \(watcher.client.clientID) got '\(message.payload)' after "
                        + "'\(newest.payload)' of \(device.description), at \(time)")
            }
        }
    }
}
