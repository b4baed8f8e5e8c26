import Base
import Broker
import MQTT

/// Devices with wills behind a simulated load balancer that follows the nodes' readiness.
///
/// Two in three have persistent sessions that subscribe to `data`. The first device publishes
/// there, and also collects the wills.
final class BalancedFleet {
    /// How a device chooses its next node.
    enum Routing {
        case roundRobin, fewestConnections, sameNode, never
    }

    /// One client, and the nodes that it has tried.
    final class Device {
        let client: RigClient
        let isStored: Bool
        var nodes: [Int]
        var isConfirmed = false
        /// When it may connect again.
        var due = Instant.zero

        init(_ rig: Rig, number: Int, node: Int) {
            client = RigClient(rig, "device-\(number)", version: number % 4 == 3 ? .v311 : .v5)
            isStored = number % 3 < 2
            nodes = [node]
        }
    }

    var routing = Routing.sameNode
    var isPublishing = false
    let devices: [Device]
    /// When each established connection ended, and on which node.
    private(set) var ends: [(time: Instant, node: Int)] = []
    private(set) var shedding: [Int] = []
    private var ready: [Int] = []
    private let rig: Rig
    private let admin: RigAdminClient
    private var checksAt = Instant.zero
    private var turn = 0

    init(_ rig: Rig, _ admin: RigAdminClient, homes: [Int]) {
        self.rig = rig
        self.admin = admin
        devices = homes.enumerated().map { Device(rig, number: $0, node: $1) }
    }

    func count(on node: Int) -> Int {
        devices.count { $0.client.link != nil && $0.nodes.last == node }
    }

    func act(_ random: inout SeededRandom) {
        for device in devices { act(device, &random) }
        guard rig.now >= checksAt else { return }
        checksAt = rig.now + .milliseconds(500)
        checkHealth()
        if isPublishing, devices[0].isConfirmed {
            devices[0].client.publish("data", "\(rig.milliseconds)", qos: .atLeastOnce)
        }
    }

    private func checkHealth() {
        (ready, shedding) = ([], [])
        for node in 0..<rig.options.nodes where !rig.dead.union(rig.paused).contains(node) {
            let first = rig.workers(of: node).lowerBound
            guard let health = admin.health(of: first) else { continue }
            if health.isShedding { shedding.append(node) }
            if !health.isShedding, rig.rigWorkers[first].worker.isReady { ready.append(node) }
        }
    }

    private func act(_ device: Device, _ random: inout SeededRandom) {
        let client = device.client
        client.receive()
        if device.isConfirmed {
            guard client.link == nil else { return }
            ends.append((rig.now, device.nodes.last ?? 0))
            (device.isConfirmed, device.due) = (false, rig.now + .milliseconds(random.below(1_000)))
        } else if client.isConnected {
            device.isConfirmed = true
            client.resumeSending()
        } else if client.link == nil, rig.now >= device.due, let node = nextNode(of: device) {
            device.nodes.append(node)
            device.due = rig.now + .milliseconds(500)
            client.connect(
                to: rig.anyWorker(of: node, &random), cleanStart: !device.isStored,
                expirySeconds: device.isStored ? 3_600 : 0
            ) {
                $0.will = WillMessage(
                    topic: Array("wills".utf8), payload: Array(client.clientID.utf8),
                    qos: .atLeastOnce, retain: false)
            }
        }
    }

    private func nextNode(of device: Device) -> Int? {
        switch routing {
        case .roundRobin:
            turn += 1
            return ready.isEmpty ? nil : ready[turn % ready.count]
        case .fewestConnections: return ready.min { count(on: $0) < count(on: $1) }
        case .sameNode: return device.nodes.last
        case .never: return device === devices[0] ? device.nodes.last : nil
        }
    }
}
