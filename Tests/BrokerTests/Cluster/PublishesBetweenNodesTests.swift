import Base
import Broker
import KV
import MQTT
import Simulation
import TestKit
import Testing

/// The counterpart of `PublishBatchTests` for receivers on another node.
@Suite("Batches of publishes between nodes")
struct PublishesBetweenNodesTests {
    private let rig: Rig
    private let publisher: RigClient
    private let receiver: RigClient

    init() {
        var options = RigOptions()
        options.nodes = 2
        options.workers = 1
        rig = Rig(seed: 33, options)
        publisher = RigClient(rig, "publisher", version: .v311)
        receiver = RigClient(rig, "receiver", version: .v311)
    }

    private func begin(_ qos: QoS) {
        let all = [publisher, receiver]
        publisher.connect(to: 0)
        receiver.connect(to: 1)
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        let asked = receiver.subscribe(["a/b"], qos: .exactlyOnce)
        #expect(rig.settle(all) { receiver.responses[asked] != nil })
        // The first publish caches the topic's receivers.
        publisher.sendRaw(PublishBatchTests.publishes(.v311, "a/b", qos, 0..<1))
        #expect(rig.settle(all) { receiver.received.count == 1 })
    }

    @Test(
        "a batch arrives once and in order, in fewer frames than messages", arguments: QoS.allCases)
    func together(qos: QoS) {
        begin(qos)
        let before = rig.rigWorkers[1].worker.metrics[.deliveriesReceived]
        publisher.sendRaw(PublishBatchTests.publishes(.v311, "a/b", qos, 1..<60))
        #expect(rig.settle([publisher, receiver]) { receiver.received.count >= 60 })
        _ = rig.settle([publisher, receiver], 50) { false }
        #expect(receiver.received.map(\.payload) == (0..<60).map { "\($0)" })
        #expect(receiver.received.allSatisfy { $0.qos == qos })
        #expect(receiver.complaints == [])
        #expect(publisher.codes.count == (qos == .atMostOnce ? 0 : 60))
        #expect(rig.rigWorkers[1].worker.metrics[.deliveriesReceived] - before < 30)
    }

    @Test(
        """
        [refusal Q07] a congested link drops QoS 0 early, so that leases and responses do not wait \
        behind it
        """)
    func crowdedLink() {
        begin(.atMostOnce)
        let port = rig.rigWorkers[0].port
        port.backlog = WorkerLimits.crowdedBytes + 1
        publisher.sendRaw(PublishBatchTests.publishes(.v311, "a/b", .atMostOnce, 1..<20))
        publisher.sendRaw(PublishBatchTests.publishes(.v311, "a/b", .atLeastOnce, 20..<21))
        #expect(rig.settle([publisher, receiver]) { receiver.received.count >= 2 })
        port.backlog = WorkerLimits.crowdedBytes - 10_000
        publisher.sendRaw(PublishBatchTests.publishes(.v311, "a/b", .atMostOnce, 21..<23))
        #expect(rig.settle([publisher, receiver]) { receiver.received.count >= 4 })
        #expect(receiver.received.map(\.payload) == ["0", "20", "21", "22"])
        let drops = rig.rigWorkers[0].worker.eventTotals.value(.mailboxFull, of: .standard)
        #expect(drops == 19)
    }

    @Test("a corrupt delivery frame is counted and does no harm", arguments: QoS.allCases)
    func damaged(qos: QoS) throws {
        begin(qos)
        rig.isolated = [0]
        publisher.sendRaw(PublishBatchTests.publishes(.v311, "a/b", qos, 1..<20))
        var frames: [[UInt8]] = []
        #expect(
            rig.settle([publisher]) {
                frames = deliveries(in: rig.blocks(from: 0, to: 1).flatMap { $0 })
                return !frames.isEmpty
            })
        let whole = try #require(frames.max { $0.count < $1.count })
        let worker = rig.rigWorkers[1].worker
        let before = worker.metrics[.damagedFrames]
        var random = SeededRandom(seed: 34)
        for _ in 0..<3_000 {
            var frame = whole
            // Corrupt a byte after the frame's length and kind, the flags and the filter tokens.
            let at = 16 + random.below(frame.count - 16)
            frame[at] ^= UInt8(1 + random.below(255))
            if random.chance(percent: 20) {
                frame.removeLast(random.below(frame.count - 16))
                let size = UInt32(frame.count - 4)
                for rigWorker in 0..<4 {
                    frame[rigWorker] = UInt8(size >> (24 - 8 * UInt32(rigWorker)) & 0xFF)
                }
            }
            _ = rig.reply(of: 1, to: frame, from: 0)
        }
        #expect(worker.metrics[.damagedFrames] - before > 300)
    }

    private func deliveries(in mail: [UInt8]) -> [[UInt8]] {
        var found: [[UInt8]] = []
        _ = mail.withUnsafeBytes { bytes in
            SendBuffer.forEachFrame(in: bytes) { kind, body in
                guard kind == .delivery else { return }
                var frame = ByteWriter()
                frame.append(bigEndian: UInt32(body.byteCount + 1))
                frame.append(kind.rawValue)
                frame.append(body)
                found.append(frame.array)
            }
        }
        return found
    }
}
