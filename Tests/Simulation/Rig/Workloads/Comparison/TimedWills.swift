import Base
import MQTT

private let tenant = WorkloadKind.comparison.tenant

/// Devices that connect to some nodes, and never return once their connection has ended. Measures
/// how late their wills are, and checks that none is lost.
final class TimedWills {
    private static let interval = 1_000
    /// A shutdown postpones a will by one and a half times this, which outlasts the start of the
    /// fault by two cycles of a crash loop.
    private static let keepAliveSeconds = 20

    let watcher: SteadyClient
    private let rig: Rig
    private let nodes: [Int]
    private var devices: [RigClient] = []
    private var expected: [(payload: String, kind: ClientExperience.Wait, due: Int)] = []
    /// The times at which the broker refused or closed a device.
    private var closes: [Int] = []
    private var serial = 0
    private var due = 0

    init(_ rig: Rig, nodes: [Int]) {
        self.rig = rig
        self.nodes = nodes
        watcher = SteadyClient(
            rig, in: tenant, "watcher", .subscriber("gone"), isStored: true, node: nodes.last)
    }

    var areConnected: Bool { devices.allSatisfy(\.isConnected) }

    func receive() { for device in devices { device.receive() } }

    func connect(to node: Int, _ random: inout SeededRandom) {
        serial += 1
        let device = RigClient(rig, in: tenant, "device-\(serial)")
        device.connect(to: rig.anyWorker(of: node, &random)) {
            $0.keepAlive = UInt16(Self.keepAliveSeconds)
            $0.will = WillMessage(
                topic: Array("gone".utf8), payload: Array(device.clientID.utf8), qos: .atLeastOnce,
                retain: false)
        }
        devices.append(device)
    }

    /// Call this when a shutdown closes all devices.
    func recordShutdown() {
        let due = rig.milliseconds + Self.keepAliveSeconds * 1_500
        expected += devices.map { ($0.clientID, .postponedWill, due) }
        devices = []
    }

    /// Regularly cuts the connected devices off, and connects another.
    func replaceDevices(_ random: inout SeededRandom) {
        guard rig.milliseconds >= due else { return }
        due = rig.milliseconds + Self.interval
        for device in devices {
            if device.link == nil { closes.append(rig.milliseconds) }
            guard device.isConnected else { continue }
            expected.append((device.clientID, .will, rig.milliseconds))
            device.cut()
        }
        devices.removeAll { $0.link == nil }
        connect(to: nodes[serial % nodes.count], &random)
    }

    /// `start` is the time at which the fault began.
    func evaluate(since start: Int, _ experience: inout ClientExperience, _ journal: inout Journal)
    {
        for time in closes { experience.record(.disconnect, at: time - start) }
        let arrivals = watcher.actor.firstArrivals
        for will in expected {
            if let time = arrivals[will.payload] {
                experience.record(will.kind, from: will.due - start, to: time - start)
            } else {
                journal.fail("\(will.kind.rawValue) due at \(will.due - start) never came")
            }
        }
    }
}
