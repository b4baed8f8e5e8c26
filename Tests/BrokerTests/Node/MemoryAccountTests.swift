import Base
import Broker
import MQTT
import Policy
import Simulation
import Testing

@Suite("The account of memory")
struct MemoryAccountTests {
    /// The verdicts for tenants that hold these MiB on a node with 1,000 MiB.
    private func verdicts(_ held: [Int], other: Int = 100, measured: MemoryPressure = .none)
        -> [String]
    {
        var limits = NodeLimits()
        limits.memory = 1_000 << 20
        let shares = MemoryShares(
            limits, buffered: held.reduce(0, +) << 20,
            charged: held.reduce(0, +) << 20,
            squares: held.reduce(0) { $0 + MemoryShares.square($1 << 20) },
            other: other << 20, measured: measured)
        return held.map {
            shares.verdict(buffered: $0 << 20, of: $0 << 20, used: $0 << 20, quota: 0)
        }
        .map { $0.pressure != .none ? "\($0.pressure)" : $0.isFull ? "full" : "free" }
    }

    @Test("the largest tenant waits, is slowed and is shed before any other")
    func order() {
        #expect(verdicts([200, 30, 0]) == ["free", "free", "free"])
        #expect(verdicts([310, 30, 0]) == ["full", "free", "free"])
        #expect(verdicts([700, 30, 0], measured: .high) == ["high", "full", "free"])
        #expect(verdicts([880, 30, 0], measured: .over) == ["over", "full", "free"])
        #expect(verdicts([1, 0], other: 900, measured: .high) == ["high", "high"])
    }

    @Test("incomplete uploads alone refuse no other tenant's client below the limit")
    func uploads() {
        var limits = NodeLimits()
        limits.memory = 1_000 << 20
        let pressures = [(300, .high), (50, .high), (300, MemoryPressure.over)].map {
            var shares = MemoryShares(
                limits, buffered: 0, charged: $0 << 20, squares: 0, other: 850 << 20, measured: $1)
            shares.uploads = $0 << 20
            return shares.commonPressure
        }
        #expect(pressures == [.none, .high, .over])
    }

    @Test("the largest tenant stops growing while others have room")
    func growth() {
        var limits = NodeLimits()
        limits.memory = 1_000 << 20
        let shares = MemoryShares(
            limits, buffered: 0, charged: 600 << 20, squares: 0, other: 700 << 20, measured: .none)
        #expect([450, 150, 0].map { shares.mayGrow($0 << 20) } == [false, true, true])
    }

    @Test("TLS state does not count in the memory by which tenants are blamed")
    func tlsState() throws {
        let rig = try SettingRig(workers: 1)
        rig.rig.rigWorkers[0].port.tlsSessionBytes = 1 << 20
        let account = rig.rig.accounts.account(of: .standard)
        let device = rig.connect("device")
        #expect(account[.tls] == 1 << 20)
        #expect(account[.memory] < 1 << 20)
        device.cut()
        rig.pass(300)
        #expect(account[.tls] == 0)
    }

    @Test(
        "readers share one copy of a large message, which is released with the last",
        arguments: [false, true])
    func sharedCopy(isRetained: Bool) throws {
        let rig = try SettingRig(workers: 1)
        let account = rig.rig.accounts.account(of: .standard)
        let publisher = rig.connect("publisher")
        let image = String(repeating: "x", count: 100_000)
        if isRetained { #expect(rig.publish(publisher, "image", image, retain: true) == "0x10") }
        let devices = (0..<20).map { _ in rig.connect { $0.properties.receiveMaximum = 1 } }
        for device in devices {
            device.acknowledges = false
            #expect(rig.subscribe(device, "first") == "0x2")
        }
        #expect(rig.publish(publisher, "first") == "0x0")
        for device in devices { #expect(rig.subscribe(device, "image") == "0x2") }
        if !isRetained { #expect(rig.publish(publisher, "image", image) == "0x0") }
        rig.pass(200)
        #expect((100_000..<110_000).contains(account.bufferedBytes))

        for device in devices { device.cut() }
        rig.pass(300)
        #expect(account.bufferedBytes == 0)
        #expect(rig.drops(.sessionClosed) == 40, "one unconfirmed and one queued message each")
    }

    @Test("a tenant's slow readers stop at its quota, and every lost QoS 0 message is counted")
    func quota() throws {
        let node = try RefusalRig(["TotalSessionMemoryBytes": "\(4 << 20)"])
        let viewers = try (0..<10).map { try node.subscriber("viewer-\($0)", qos: .atMostOnce) }
        let publisher = try node.open("publisher")
        for _ in 0..<400 {
            publisher.send(ClientPackets.publish("a", [UInt8](repeating: 7, count: 4_000)))
            node.rig.skip(.milliseconds(10))
            node.pass(2)
        }
        #expect(
            (4_000_000..<5 << 20).contains(node.rig.accounts.account(of: .standard).bufferedBytes))
        for viewer in viewers { viewer.send([0xE0, 0]) }
        node.pass()
        let totals = node.rig.rigWorkers[0].worker.eventTotals
        #expect(
            totals.value(DropReason.slowConsumer, of: .standard)
                + totals.value(DropReason.sessionClosed, of: .standard) == 4_000)
    }

    /// A node with a memory limit, and a camera that sends pictures of 100 kB with QoS 0.
    private struct Camera {
        let node: RefusalRig
        private let wire: RigWire

        init() throws {
            var limits = NodeLimits()
            limits.memory = 1_000 << 20
            node = try RefusalRig { $0.limits = NodeLimitStore(limits) }
            wire = try node.open("camera")
        }

        func send(_ count: Int, to topic: String = "a") {
            for _ in 0..<count {
                wire.send(ClientPackets.publish(topic, [UInt8](repeating: 7, count: 100_000)))
                node.pass(1)
            }
            node.pass()
        }
    }

    @Test("a burst of QoS 0 is kept, also for a reader that sends packets meanwhile")
    func burst() throws {
        let camera = try Camera()
        let recorder = try camera.node.subscriber(qos: .atMostOnce)
        camera.send(120)
        recorder.send([0xC0, 0])
        camera.send(30)
        #expect(camera.node.drops(.slowConsumer) == 0)
    }

    @Test("QoS 0 is dropped for a reader that would need too long, and kept for its neighbor")
    func burstBesideStalledReader() throws {
        let camera = try Camera()
        _ = try camera.node.subscriber("stalled", qos: .atMostOnce)
        camera.send(60)
        for _ in 0..<15 {
            camera.node.rig.skip(.milliseconds(100))
            camera.node.pass(2)
        }
        _ = try camera.node.subscriber("healthy", qos: .atMostOnce)
        camera.send(80)
        #expect(camera.node.drops(.slowConsumer) == 80)
    }

    @Test("a device that reads nothing gives its memory up at the write timeout")
    func stalledHolders() throws {
        let node = try RefusalRig([
            "WriteTimeoutSeconds": "20", "TotalSessionMemoryBytes": "\(4 << 20)",
        ])
        let (healthy, publisher) = try (node.open("healthy"), node.open("publisher"))
        for number in 0..<9 {
            let image = [UInt8](repeating: 7, count: 600_000)
            publisher.send(ClientPackets.publish("image/\(number)", image, retain: true))
            node.pass()
        }
        for (number, stalled) in try (0..<8).map({ try node.open("stalled-\($0)") }).enumerated() {
            stalled.send(ClientPackets.subscribe("image/\(number)"))
            node.pass()
        }
        healthy.send(ClientPackets.subscribe("image/8"))
        healthy.expectResponses(.suback([0]))
        #expect(node.rig.rigWorkers[0].port.outputCount(healthy.link.key) == 0)
        for _ in 0..<250 where node.rig.rigWorkers[0].port.outputCount(healthy.link.key) == 0 {
            node.rig.skip(.milliseconds(100))
            node.rig.rigWorkers[0].worker.checkWrites()
            node.pass(2)
        }
        #expect(healthy.delivery()?.payload.count == 600_000)
        #expect(node.rig.rigWorkers[0].worker.metrics[.clientsShed] == 0)
    }
}
