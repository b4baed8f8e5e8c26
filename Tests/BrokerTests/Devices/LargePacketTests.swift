import Base
import Broker
import MQTT
import Policy
import Simulation
import Testing

@Suite("Large packets")
struct LargePacketTests {
    /// Uploads get 40 % of the memory, which by default is 2 MiB here.
    private func smallNode(memory: Int = 5 << 20) throws -> RefusalRig {
        var limits = NodeLimits()
        limits.memory = memory
        return try RefusalRig(workers: 2) { $0.limits = NodeLimitStore(limits) }
    }

    private static func publish(_ size: Int) -> [UInt8] {
        ClientPackets.publish(
            "a", [UInt8](repeating: 7, count: size), qos: .atLeastOnce, retain: true)
    }

    private func isPaused(_ wire: RigWire) -> Bool {
        wire.rig.rigWorkers[wire.link.worker].port[wire.link.key]?.isPaused == true
    }

    @Test("a packet of 8 MiB reaches a persistent session, even if it exceeds its pool")
    func passes() throws {
        let node = try smallNode(memory: 64 << 20)
        let subscriber = try node.subscriber(to: 1) { $0.properties.sessionExpiryInterval = 60 }
        let publisher = try node.open("publisher")
        let size = (8 << 20) - 16
        publisher.send(Self.publish(size))
        publisher.expectResponses(.puback(0))
        #expect(subscriber.delivery()?.payload.count == size)
    }

    @Test("[refusal D03] a packet above an eighth of the memory is refused before it is read")
    func neverFits() throws {
        let publisher = try smallNode(memory: 32 << 20).open("publisher")
        publisher.send(Array(Self.publish(4 << 20)[..<1_000]))
        publisher.expectResponses(.disconnect(0x95), .closed)
    }

    @Test(
        "CONNACK announces the smaller of the tenant's limit and an eighth of the memory",
        arguments: [(32 << 20, 4 << 20), (128 << 20, 8 << 20), (0, 8 << 20)])
    func announcedSize(memory: Int, size: Int) throws {
        var limits = NodeLimits()
        limits.memory = memory
        let rig = try SettingRig(workers: 1) { $0.limits = NodeLimitStore(limits) }
        #expect(rig.connect().connack?.properties.maximumPacketSize == UInt32(size))
    }

    @Test("a complete packet waits while the pool is full, and a small one does not")
    func waitsForPool() throws {
        let node = try smallNode(memory: 64 << 20)
        let memory = node.rig.options.load.large
        var other: LargeRecord? = memory.allocateAdmitted(4 << 20, in: .uploads)
        let (camera, sensor) = (try node.open("camera"), try node.open("sensor"))
        camera.send(Self.publish(300_000))
        sensor.send(Self.publish(100))
        sensor.expectResponses(.puback(0x10))
        node.pass(100)
        #expect(isPaused(camera) && other.take() != nil)
        camera.expectResponses(.puback(0x10))
        #expect(node.rig.run(100) { memory.byteCount(of: .uploads) == 0 })
    }

    @Test("a record that only a client holds counts for its tenant, and leaves its pool")
    func leavesPool() {
        let (memory, tenant) = (LargeMemory(), MemoryMeter())
        var record: LargeRecord? = memory.allocateAdmitted(1_000, in: .uploads)
        guard let block = record?.block else { return }
        block.retain()
        block.charge(to: tenant)
        withExtendedLifetime(record) { #expect(memory.byteCount(of: .uploads) == 1_000) }
        record = nil
        #expect(memory.byteCount(of: .uploads) == 0 && tenant.byteCount == 1_000)
        block.release()
        #expect(tenant.byteCount == 0)
        tenant.close()
    }

    @Test(
        "a large retained message reaches every kind of session, and all charges end",
        arguments: [UInt32(0), 600])
    func retained(expiry: UInt32) throws {
        let rig = try SettingRig(workers: 2) { $0.hasDisk = true }
        let image = String(repeating: "x", count: 600_000)
        _ = rig.publish(rig.connect("publisher"), "image", image, retain: true)
        let readers = (0..<12).map { rig.connect("reader-\($0)", to: $0 % 2, expiry: expiry) }
        for reader in readers { _ = reader.subscribe(["image"]) }
        #expect(rig.settle { readers.allSatisfy { $0.payloads == [image] } })
        let memory = rig.rig.options.load.large
        #expect(
            rig.settle { memory.byteCount(of: .uploads) + memory.byteCount(of: .deliveries) == 0 })
    }

    @Test("messages of all sizes reach an offline session whole and in order")
    func sizes() throws {
        let rig = try SettingRig(workers: 2) { $0.hasDisk = true }
        let backend = rig.connect("backend", expiry: 600)
        #expect(rig.subscribe(backend, "t") == "0x2")
        rig.end(backend)
        let payloads = [1, 1_900, 2_100, 5_000, 2, 65_535, 65_536, 300_000, 3].enumerated().map {
            "\($0)" + String(repeating: "ab", count: $1 / 2) + "\($0)"
        }
        for worker in 0..<2 {
            let device = rig.connect("device", to: worker)
            for payload in payloads { device.publish("t", payload, qos: .atLeastOnce) }
            rig.pass(500)
        }
        rig.connect(backend, expiry: 600)
        rig.pass(500)
        let isSame = backend.payloads == payloads + payloads
        #expect(isSame)
    }

    @Test("QoS 0 of 8 MiB reaches another worker, and so does the small message behind it")
    func atMostOnce() throws {
        let node = try RefusalRig(workers: 2)
        let subscriber = try node.subscriber(to: 1)
        let publisher = try node.open("publisher")
        node.rig.rigWorkers[0].port.backlog = 1 << 20
        let size = (8 << 20) - 16
        publisher.send(
            ClientPackets.publish("a", [UInt8](repeating: 7, count: size))
                + ClientPackets.publish("a", [1]))
        node.pass()
        #expect(subscriber.delivery()?.payload.count == size)
        #expect(subscriber.delivery()?.payload == [1])
    }

    @Test("packets beyond the budget are not read until earlier ones are done")
    func waitsForMemory() throws {
        let node = try smallNode()
        let packet = Self.publish(1_500_000)
        let senders = try (0..<6).map { try node.open("sender-\($0)", to: $0 % 2) }
        for sender in senders { sender.send(Array(packet[..<1_000])) }
        node.pass(5)
        #expect(senders.count(where: isPaused) == 5)
        for sender in senders { sender.send(Array(packet[1_000...])) }
        for sender in senders { sender.expectResponses(.puback(0x10)) }
    }

    /// Connects a client of `tenant`, which sends the first 1,000 bytes of `packet`.
    private func begin(
        _ packet: [UInt8], _ name: String, of tenant: String = "site", to worker: Int = 0,
        _ node: RefusalRig
    ) throws -> RigWire {
        let wire = try node.open(name, to: worker) { $0.username = Array("\(tenant)/user".utf8) }
        wire.send(Array(packet[..<1_000]))
        node.pass(5)
        return wire
    }

    @Test("many tenants share one budget, and a small packet passes their large ones")
    func manyTenants() throws {
        let node = try smallNode()
        let packet = Self.publish(600_000)
        let cameras = try (0..<8).map {
            try begin(packet, "camera", of: "site\($0)", to: $0 % 2, node)
        }
        #expect(cameras.count(where: isPaused) == 4)
        for tenant in ["site0", "site7", "other"] {
            let sensor = try begin(Self.publish(20_000), "sensor", of: tenant, node)
            #expect(!isPaused(sensor))
        }
        for camera in cameras { camera.send(Array(packet[1_000...])) }
        for camera in cameras { camera.expectResponses(.puback(0x10)) }
    }

    @Test("one tenant's slow uploads leave room for a larger one of another tenant")
    func otherTenant() throws {
        let node = try smallNode()
        let cameras = try (0..<8).map { try begin(Self.publish(300_000), "camera-\($0)", node) }
        #expect(cameras.count(where: isPaused) == 3)
        let other = try begin(Self.publish(1_500_000), "camera", of: "other", node)
        #expect(node.rig.run(20) { !isPaused(other) })
    }

    @Test("a large packet gets the room that a smaller one releases on another worker")
    func largeDoesNotStarve() throws {
        let node = try smallNode()
        let packet = Self.publish(300_000)
        let cameras = try (0..<5).map { try begin(packet, "camera-\($0)", node) }
        let large = try begin(Self.publish(1_500_000), "large", to: 1, node)
        #expect(isPaused(large))
        cameras[0].send(Array(packet[1_000...]))
        #expect(node.rig.run(200) { !isPaused(large) })
    }

    @Test("a long wait is logged, and a client that closes meanwhile is read to its end")
    func closesWhileWaiting() throws {
        let node = try smallNode()
        let packet = Self.publish(1_500_000)
        let slow = try begin(packet, "slow", node)
        let closing = try begin(packet, "closing", node)
        closing.send(Array(packet[1_000...]))
        node.rig.skip(.seconds(2))
        node.pass()
        #expect(isPaused(closing))
        #expect(node.rig.events.contains { $0.event.kind == .overloadStarted })
        node.rig.rigWorkers[0].port[closing.link.key]?.hasEndedInput = true
        node.rig.skip(.seconds(2))
        closing.expectResponses(.puback(0x10))
        node.rig.skip(.seconds(2))
        node.pass()
        #expect(node.rig.events.contains { $0.event.kind == .overloadEnded })
        #expect(node.rig.isOpen(slow.link))
    }

    @Test("[refusal D31] a sender that stalls loses its reservation only when another needs it")
    func stalledSender() throws {
        let node = try smallNode()
        let packet = Self.publish(1_500_000)
        let stalled = try node.open("stalled")
        stalled.send(Array(packet[..<1_000]))
        node.pass()
        node.rig.skip(.seconds(60))
        node.pass()
        #expect(node.rig.isOpen(stalled.link))
        let other = try node.open("other", to: 1)
        other.send(Array(packet[..<1_000]))
        node.pass(5)
        other.send(Array(packet[1_000...]))
        other.expectResponses(.puback(0x10))
        stalled.expectResponses(.disconnect(0x89), .closed)
    }
}
