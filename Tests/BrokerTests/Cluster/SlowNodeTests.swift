import Base
import Broker
import MQTT
import NodeAPI
import Policy
import Simulation
import Testing

@Suite("Large messages over a slow link between nodes")
struct SlowNodeTests {
    enum Traffic: CaseIterable {
        case pushes, backlogs, retained, uploads
    }

    /// Node 0 stores all data, and has the workers 0 and 1. Node 1 is a front node.
    private final class Scene {
        /// Each takes 10 s on the link, and fills the pool `proposals`.
        static let imageBytes = 2 << 20
        let rig: Rig
        let devices: [RigClient]
        let senders: [RigClient]
        let quiet: RigClient

        init() throws {
            var (options, limits) = (RigOptions(), NodeLimits())
            limits.memory = 64 << 20
            options.limits = NodeLimitStore(limits)
            options.roles = [.full, .front]
            (options.nodes, options.workers, options.hasDisk) = (2, 2, true)
            options.versions = [.supported, .supported]
            options.mimicsShell = true
            options.measureDisks()
            let rig = Rig(seed: 7, options)
            self.rig = rig
            devices = (0..<16).map { RigClient(rig, "device-\($0)") }
            senders = (0..<2).map { RigClient(rig, "sender-\($0)") }
            quiet = RigClient(rig, in: try #require(TenantName("quiet")), "quiet")
        }

        /// Runs for at most `seconds` of simulated time.
        func wait(_ seconds: Int, until condition: () -> Bool) -> Bool {
            let end = rig.now + .seconds(seconds)
            _ = rig.settle(devices + senders + [quiet], .max) { condition() || rig.now >= end }
            return condition()
        }

        func connect(_ clients: [RigClient], to node: Int, expiry: UInt32 = 0) throws {
            for (index, client) in clients.enumerated() {
                client.connect(to: 2 * node + index % 2, cleanStart: false, expirySeconds: expiry)
            }
            try #require(wait(5) { clients.allSatisfy(\.isConnected) })
        }

        func subscribe(_ clients: [RigClient]) throws {
            let ids = clients.map { $0.subscribe([$0.clientID], qos: .atLeastOnce) }
            try #require(wait(60) { zip(clients, ids).allSatisfy { $0.responses[$1] != nil } })
        }

        /// Sends each device an image, and then a note unless the image is retained.
        func publish(retain: Bool = false) {
            for (index, device) in devices.enumerated() {
                let (sender, topic) = (senders[index % 2], device.clientID)
                sender.publish(
                    topic, "image", qos: .atLeastOnce, retain: retain, padding: Self.imageBytes)
                if !retain { sender.publish(topic, "note", qos: .atLeastOnce) }
            }
        }

        func awaitPubacks() throws {
            try #require(wait(30) { senders.allSatisfy(\.sending.isEmpty) })
        }

        func start(_ traffic: Traffic) throws {
            try connect(senders, to: traffic == .uploads ? 1 : 0)
            // The rig counts all unread input against this limit, and a socket would hold it.
            for link in senders.compactMap(\.link) {
                rig.rigWorkers[link.worker].port[link.key]?.inputLimit = .max
            }
            try connect(
                devices, to: traffic == .uploads ? 0 : 1, expiry: traffic == .retained ? 0 : 3_600)
            if traffic != .retained { try subscribe(devices) }
            if traffic == .backlogs { for device in devices { device.leave() } }
            if traffic == .backlogs || traffic == .retained {
                _ = wait(1) { false }
                publish(retain: traffic == .retained)
                try awaitPubacks()
            }
            rig.workerBandwidths[1] = 200_000
            for (index, device) in devices.enumerated() {
                if traffic == .retained { _ = device.subscribe([device.clientID]) }
                guard traffic == .backlogs else { continue }
                device.connect(to: 2 + index % 2, cleanStart: false, expirySeconds: 3_600)
            }
            if traffic == .pushes || traffic == .uploads { publish() }
        }
    }

    @Test(
        "another tenant is served meanwhile, and all messages arrive in order",
        arguments: Traffic.allCases)
    func servesOthers(traffic: Traffic) throws {
        let scene = try Scene()
        let quiet = scene.quiet
        try scene.connect([quiet], to: 0, expiry: 3_600)
        try scene.subscribe([quiet])
        try scene.start(traffic)
        _ = scene.wait(3) { false }
        for (round, padding) in [10, 300_000, Scene.imageBytes, 300_000].enumerated() {
            quiet.leave()
            _ = scene.wait(1) { false }
            try scene.connect([quiet], to: 0, expiry: 3_600)
            quiet.publish("quiet", "\(round)", qos: .atLeastOnce, padding: padding)
            let isServed = scene.wait(3) {
                quiet.sending.isEmpty && quiet.received.last?.payload == "\(round)"
            }
            try #require(isServed, "round \(round)")
        }
        #expect(scene.devices.contains { $0.received.isEmpty })
        let wanted = traffic == .retained ? ["image"] : ["image", "note"]
        #expect(scene.wait(400) { scene.devices.allSatisfy { $0.received.count >= wanted.count } })
        #expect(scene.devices.allSatisfy { $0.received.map(\.payload) == wanted })
    }
}
