import Base
import Broker
import MQTT
import Policy
import Simulation
import Testing

@Suite("Large stored messages for slow clients")
struct DownloadTests {
    private func device(
        _ node: RefusalRig, _ name: String = "subscriber", keepAlive: UInt16 = 0,
        expiry: UInt32 = 3_600
    ) throws -> RigWire {
        let device = try node.subscriber(name) {
            $0.properties.sessionExpiryInterval = expiry
            $0.keepAlive = keepAlive
        }
        node.rig.rigWorkers[0].port[device.link.key]?.socketBytes = 0
        return device
    }

    private func stall(_ node: RefusalRig) {
        for _ in 0..<10 {
            node.rig.skip(.milliseconds(60))
            node.pass(5)
        }
    }

    private func publish(_ payloads: [[UInt8]], _ node: RefusalRig) throws {
        let publisher = try node.open("publisher")
        for payload in payloads {
            publisher.send(ClientPackets.publish("a", payload, qos: .atLeastOnce))
            #expect(publisher.next()?.first == 0x40)
        }
    }

    @Test(
        "a client that stalls again and again holds one piece, and gets every byte",
        arguments: 0..<4)
    func stalls(seed: UInt64) throws {
        let node = try RefusalRig(workers: 2) {
            $0.lateMailPercent = 10
            $0.hostFaultPercent = Int(seed)
            $0.splitsMax = 8
        }
        var random = SeededRandom(seed: seed)
        let device = try device(node)
        let payloads = [700_000, 5, 66_000, 300_000].map { size in
            (0..<size + random.below(999)).map { _ in UInt8(truncatingIfNeeded: random.next()) }
        }
        try publish(payloads, node)
        var received: [[UInt8]] = []
        for _ in 0..<200 where received.count < payloads.count {
            stall(node)
            #expect(node.rig.accounts.account(of: .standard).bufferedBytes <= 64 << 10)
            device.send([0xC0, 0])
            for _ in 0...random.below(20) {
                device.read()
                node.pass(1)
            }
            while let (payload, packetID) = device.waitingDelivery() {
                received.append(payload)
                device.send([0x40, 2] + packetID)
            }
        }
        let isComplete = received == payloads
        #expect(isComplete)
    }

    @Test("slow clients share one copy while it has room, and again after a shortage")
    func sharedCopy() throws {
        var limits = NodeLimits()
        limits.memory = 1_000 << 20
        let tenants = RigOptions().tenants
        let node = try RefusalRig {
            $0.limits = NodeLimitStore(limits)
            $0.tenants = tenants
        }
        let devices = try (0..<3).map { try device(node, "device-\($0)") }
        let image = (0..<900_000).map { UInt8($0 % 251) }
        try publish([image], node)
        for (quota, copies) in [(100 << 20, 1), (1 << 20, 0), (100 << 20, 1)] {
            var overrides = TenantOverrides()
            try overrides.set("TotalSessionMemoryBytes", to: "\(quota)")
            try tenants.update { [overrides] table throws(SettingError) in
                try table.store(overrides, for: .standard)
            }
            node.pass()
            for device in devices { device.read() }
            stall(node)
            #expect(node.rig.accounts.account(of: .standard).bufferedBytes / image.count == copies)
        }
        let isComplete = devices.allSatisfy { $0.delivery()?.payload == image }
        #expect(isComplete)
    }

    @Test("slow clients keep their common copy through a shortage, and their tenant is not charged")
    func pinnedCopy() throws {
        var limits = NodeLimits()
        limits.memory = 100 << 20
        let node = try RefusalRig { $0.limits = NodeLimitStore(limits) }
        let worker = node.rig.rigWorkers[0].worker
        let devices = try (0..<5).map { try device(node, "device-\($0)") }
        let image = (0..<900_000).map { UInt8($0 % 251) }
        try publish([image], node)
        worker.recordMemoryUse(81 << 20)
        stall(node)
        #expect(worker.pinnedRecordCount == 1)
        #expect(node.rig.accounts.account(of: .standard).bufferedBytes < image.count / 2)
        let isComplete = devices.allSatisfy { $0.delivery()?.payload == image }
        #expect(isComplete)
        stall(node)
        #expect(worker.pinnedRecordCount == 0)
    }

    @Test("a client that only reads outlasts its keep alive")
    func keepAlive() throws {
        let node = try RefusalRig()
        let device = try device(node, keepAlive: 60)
        try publish([[UInt8](repeating: 7, count: 500_000)], node)
        for _ in 0..<10 {
            stall(node)
            node.rig.rigWorkers[0].worker.checkWrites()
            node.rig.skip(.seconds(20))
            device.read()
        }
        #expect(device.delivery()?.payload.count == 500_000)
    }

    @Test(
        "a few bytes of a large message count for the keep alive, until the client stops reading",
        arguments: [UInt32(0), 3_600])
    func steadyReader(expiry: UInt32) throws {
        let node = try RefusalRig()
        let device = try device(node, keepAlive: 10, expiry: expiry)
        let side = node.rig.rigWorkers[0]
        try publish([[UInt8](repeating: 7, count: 250_000)], node)
        node.pass()
        for quarter in 0..<240 {
            if quarter < 160, side.port.outputCount(device.link.key) > 20 {
                side.port[device.link.key]?.output.removeFirst(20)
            }
            node.rig.skip(.milliseconds(250))
            node.pass(2)
            side.worker.checkWrites()
            if quarter == 170 { #expect(!node.rig.events.contains { $0.event.kind == .idle }) }
        }
        #expect(node.rig.events.count { $0.event.kind == .idle } == 1)
    }

    @Test("small messages wait on disk for a client that does not read")
    func chunks() throws {
        let node = try RefusalRig()
        let device = try device(node)
        try publish((0..<200).map { [UInt8](repeating: $0, count: 4_000) }, node)
        stall(node)
        #expect(node.rig.accounts.account(of: .standard).bufferedBytes < 80 << 10)
        for number in UInt8(0)..<200 {
            let (payload, packetID) = try #require(device.delivery())
            #expect(payload.first == number)
            device.send([0x40, 2] + packetID)
        }
    }
}
