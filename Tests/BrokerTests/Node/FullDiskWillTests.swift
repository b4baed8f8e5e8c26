import Base
import Broker
import MQTT
import Simulation
import Testing

@Suite("Wills on a full disk")
struct FullDiskWillTests {
    @Test(
        "a will reaches a persistent subscriber whose tenant has a backlog",
        arguments: [QoS.atMostOnce, .atLeastOnce])
    func reachesSubscriber(qos: QoS) {
        var limits = NodeLimits()
        limits.queuedBytesMax = 1 << 20
        limits.diskReserve = 256 << 20
        var options = RigOptions()
        options.workers = 1
        options.limits = NodeLimitStore(limits)
        let rig = Rig(seed: 1, options)
        let archive = RigClient(rig, "archive")
        let backend = RigClient(rig, "backend")
        let device = RigClient(rig, "device")
        func pass() {
            let end = rig.now + .seconds(3)
            while rig.now < end {
                rig.step()
                for client in [archive, backend, device] { client.receive() }
            }
        }
        for client in [archive, backend] { client.connect(to: 0, expirySeconds: 600) }
        device.connect(to: 0) {
            $0.will = WillMessage(
                topic: Array("status".utf8), payload: Array("gone".utf8), qos: qos, retain: false)
        }
        pass()
        _ = archive.subscribe(["bulk"])
        _ = backend.subscribe(["status"])
        pass()
        archive.cut()
        _ = device.publish("bulk", "1", qos: .atLeastOnce, padding: 100_000)
        pass()
        rig.options.load.recordDiskSpace(Directory.Space(available: 128 << 20, total: 1 << 30))
        rig.rigWorkers[0].worker.recordFreeDisk(free: 128 << 20)
        device.cut()
        pass()
        #expect(backend.received.map(\.payload) == ["gone"])
    }
}
