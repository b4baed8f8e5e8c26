import Base
import Broker
import MQTT
import Policy
import Queues
import Simulation
import Testing

@Suite("Streams and a tenant's share of the disk")
struct StreamDiskShareTests {
    @Test("a stream that is larger than the free space stops no retained message")
    func largeStream() throws {
        var limits = NodeLimits()
        limits.queuedBytesMax = 8 << 20
        limits.diskReserve = 0
        let load = NodeLoad()
        let cluster = try QueueStage {
            $0.load = load
            $0.limits = NodeLimitStore(limits)
        }
        let stage = cluster.stage
        var stream = StoredStream("s", in: .standard, number: 1, topics: ["history"])
        stream.bytes = 8 << 20
        cluster.trace(Reconciler(try cluster.store(stream)))
        let device = stage.client("device")
        func publish(_ topic: String, bytes: Int, retain: Bool = false) -> ReasonCode? {
            let payload = String(repeating: "x", count: bytes)
            let packetID = device.publish(topic, payload, qos: .atLeastOnce, retain: retain)
            stage.settle([device]) { device.codes[packetID] != nil }
            return device.codes[packetID]
        }
        for _ in 0..<30 { #expect(publish("history", bytes: 100_000) == .success) }
        load.recordDiskSpace(Directory.Space(available: 100_000, total: 1 << 30))
        stage.pass([device], for: .seconds(3))
        #expect(publish("state/1", bytes: 500_000, retain: true)?.isFailure == false)
        stage.pass([device], for: .seconds(3))
        #expect(publish("state/2", bytes: 10, retain: true) == .quotaExceeded)
    }
}
