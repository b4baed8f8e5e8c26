import Base
import MQTT
import Simulation
import Testing

@Suite("A retained will that is still waiting when its node crashes again")
struct RepeatedCrashTests {
    /// A device on the last node, whose will `offline` has a delay that outlasts all crashes.
    private struct Scene {
        private static let delaySeconds = 60

        private let rig: Rig
        private let node = 2

        init() throws {
            var options = RigOptions()
            (options.nodes, options.workers, options.rangesPerStore) = (3, 1, 1)
            options.versions = Array(repeating: .supported, count: 3)
            (options.mimicsShell, options.hasDisk) = (true, true)
            rig = Rig(seed: 7, options)
            try awaitService()
            var will = WillMessage(
                topic: Array("status".utf8), payload: Array("offline".utf8), qos: .atLeastOnce,
                retain: true)
            will.delayInterval = UInt32(Self.delaySeconds)
            let device = RigClient(rig, "device")
            device.connect(to: node, expirySeconds: 3_600) { $0.will = will }
            try #require(rig.settle([device]) { device.isConnected })
            pass(seconds: 1)
        }

        private func awaitService() throws {
            try #require(rig.run(100_000) { rig.rigWorkers.allSatisfy(\.worker.isReady) })
        }

        private func pass(seconds: Int) {
            let end = rig.now + .seconds(seconds)
            #expect(rig.run(200_000) { rig.now >= end })
        }

        /// The time of a crash is an estimate, so the node first runs for a while.
        func crash() throws {
            pass(seconds: 12)
            rig.kill(node, losesPower: false)
            pass(seconds: 1)
            rig.revive(node)
            try awaitService()
            pass(seconds: 1)
        }

        func retainOnline() throws {
            let client = RigClient(rig, "another-id")
            client.connect(to: 0)
            try #require(rig.settle([client]) { client.isConnected })
            client.publish("status", "online", qos: .atLeastOnce, retain: true)
            try #require(rig.settle([client], 100_000) { client.sending.isEmpty })
            client.leave()
        }

        func statusAfterDelay() throws -> String {
            pass(seconds: Self.delaySeconds)
            let reader = RigClient(rig, "reader")
            reader.connect(to: 0)
            try #require(rig.settle([reader]) { reader.isConnected })
            _ = reader.subscribe(["status"])
            try #require(rig.settle([reader], 100_000) { !reader.received.isEmpty })
            return reader.received[0].payload
        }
    }

    @Test("it does not replace a message from between the crashes", arguments: [1, 2])
    func newerMessage(laterCrashes: Int) throws {
        let scene = try Scene()
        try scene.crash()
        try scene.retainOnline()
        for _ in 0..<laterCrashes { try scene.crash() }
        #expect(try scene.statusAfterDelay() == "online")
    }

    @Test("it replaces a message from the time of its connection")
    func olderMessage() throws {
        let scene = try Scene()
        try scene.retainOnline()
        try scene.crash()
        try scene.crash()
        #expect(try scene.statusAfterDelay() == "offline")
    }
}
