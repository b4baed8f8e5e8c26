import Base
import MQTT

private let tenant = WorkloadKind.machines.tenant

/// Devices with a will that reconnect whenever the broker closes them. Checks that only a device
/// that has died is reported dead.
final class LoyalFleet {
    /// Longer than a will can be postponed, in milliseconds.
    static let willTimeMax = 15_000
    private static let pingInterval = Duration.milliseconds(500)

    private let rig: Rig
    private let devices: [RigClient]
    private let watcher: SteadyClient
    private var dead: [String] = []
    private var due = Instant.zero

    init(_ rig: Rig) {
        self.rig = rig
        devices = (0..<2 * rig.options.nodes).map {
            RigClient(rig, in: tenant, "loyal-\($0)", version: $0 % 2 == 0 ? .v5 : .v311)
        }
        watcher = SteadyClient(rig, in: tenant, "will-watcher", .subscriber("gone"), isStored: true)
    }

    var isSettled: Bool {
        watcher.actor.isSettled
            && devices.allSatisfy { $0.isConnected || dead.contains($0.clientID) }
    }

    func hasClient(on node: Int) -> Bool {
        devices.contains {
            $0.isConnected && $0.link.map { rig.workers(of: node).contains($0.worker) } == true
        }
    }

    func killOne(_ random: inout SeededRandom) {
        let device = devices[random.below(devices.count)]
        dead.append(device.clientID)
        device.cut()
    }

    func act(_ random: inout SeededRandom, _ journal: inout Journal) {
        watcher.act(&random, &journal)
        for device in devices { device.receive() }
        guard rig.now >= due else { return }
        due = rig.now + Self.pingInterval
        for (number, device) in devices.enumerated() where !dead.contains(device.clientID) {
            if device.isConnected { device.sendRaw([0xC0, 0]) }
            guard device.link == nil else { continue }
            let home = device.connectionCount == 0 ? number % rig.options.nodes : nil
            device.connect(to: rig.anyWorker(of: home, &random)) {
                $0.keepAlive = 6
                $0.will = WillMessage(
                    topic: Array("gone".utf8), payload: Array(device.clientID.utf8),
                    qos: .atLeastOnce, retain: false)
            }
        }
    }

    /// Call it once no will can be postponed any more.
    func checkWills(_ journal: inout Journal) {
        let wills = Set(watcher.client.received.map(\.payload))
        if wills != Set(dead) {
            journal.fail("the wills are \(wills.sorted()), but \(dead) have died")
        }
    }
}
