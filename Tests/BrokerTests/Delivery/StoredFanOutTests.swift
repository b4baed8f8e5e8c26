import Base
import Broker
import KV
import MQTT
import Policy
import Simulation
import Testing

@Suite("Messages for many persistent sessions")
struct StoredFanOutTests {
    private let rig: SettingRig
    private let readers: [RigClient]
    private var worker: Worker { rig.rig.rigWorkers[0].worker }

    init() throws {
        let rig = try SettingRig(workers: 1) {
            ($0.fanOut.storedSlice, $0.fanOut.storedWindow) = (4, 8)
        }
        readers = (0..<30).map { rig.connect("reader-\($0)", expiry: 600) }
        for reader in readers { #expect(rig.subscribe(reader, "all/#") == "0x2") }
        self.rig = rig
    }

    @Test(
        "they are inserted in slices and in order, and acknowledged after the last slice",
        arguments: QoS.allCases, [UInt32(0), 600])
    func slices(qos: QoS, publisherExpiry: UInt32) {
        let publisher = rig.connect("publisher", expiry: publisherExpiry)
        let payloads = (0..<5).map { "\($0)" }
        for payload in payloads { publisher.publish("all/a", payload, qos: qos) }
        let start = worker.metrics.storedOut
        var before = start
        let isDone = rig.settle {
            #expect(worker.metrics.storedOut - before < 8)
            before = worker.metrics.storedOut
            #expect(UInt64(publisher.acknowledged.count * readers.count) <= before - start)
            return readers.allSatisfy { $0.received.count == 5 } && publisher.sending.isEmpty
        }
        #expect(isDone)
        #expect(readers.allSatisfy { $0.payloads == payloads })
    }

    @Test("the publisher's message on another topic waits for them", arguments: QoS.allCases)
    func acrossTopics(qos: QoS) {
        let chosen = [readers[0], readers[15], readers[29]]
        for reader in chosen { #expect(rig.subscribe(reader, "few") == "0x2") }
        let publisher = rig.connect("publisher")
        let payloads = (0..<8).map { "\($0)" }
        for (index, payload) in payloads.enumerated() {
            publisher.publish(index % 2 == 0 ? "all/a" : "few", payload, qos: qos)
        }
        #expect(rig.settle { chosen.allSatisfy { $0.received.count == payloads.count } })
        #expect(chosen.allSatisfy { $0.payloads == payloads })
    }

    @Test("another tenant's stored message does not wait for them")
    func otherTenant() {
        let quietReader = rig.connect("quiet-reader", expiry: 600, user: "quiet/u")
        let quiet = rig.connect("quiet", user: "quiet/u")
        #expect(rig.subscribe(quietReader, "q") == "0x2")
        let publisher = rig.connect("publisher")
        for number in 0..<20 { publisher.publish("all/a", "\(number)", qos: .atLeastOnce) }
        rig.pass(5)
        #expect(rig.publish(quiet, "q") == "0x0")
        #expect(publisher.acknowledged.count < 10)
        #expect(rig.settle { publisher.acknowledged.count == 20 })
    }

    @Test("the next connection of a client ID does not overtake a message that is in slices")
    func nextConnection() {
        let publisher = rig.connect("publisher")
        publisher.publish("all/a", "old")
        let start = worker.metrics.storedOut
        rig.settle { worker.metrics.storedOut > start }
        publisher.cut()
        let next = rig.connect("publisher")
        #expect(rig.publish(next, "all/b", "new") == "0x0")
        #expect(rig.settle { readers.allSatisfy { $0.payloads == ["old", "new"] } })
    }

    @Test("messages beyond the limit of the queues are inserted at once, and keep their order")
    func overLimit() throws {
        let rig = try SettingRig(workers: 1) {
            ($0.fanOut.storedSlice, $0.fanOut.storedBytesMax) = (1, 1)
        }
        let readers = (0..<8).map { rig.connect("reader-\($0)", expiry: 600) }
        for reader in readers { #expect(rig.subscribe(reader, "#") == "0x2") }
        let publishers = (0..<4).map { rig.connect("publisher-\($0)") }
        for (index, publisher) in publishers.enumerated() {
            for number in 0..<3 {
                publisher.publish("t/\(index % 2)", "\(index) \(number)", qos: .atLeastOnce)
            }
        }
        #expect(rig.settle { readers.allSatisfy { $0.received.count == 12 } })
        for reader in readers {
            for index in publishers.indices {
                let own = reader.payloads.filter { $0.hasPrefix("\(index) ") }
                #expect(own == (0..<3).map { "\(index) \($0)" })
            }
        }
    }

    @Test("MaxPersistentFanout applies to the whole message, not to each slice")
    func limited() throws {
        try rig.set(["MaxPersistentFanout": "10"])
        _ = rig.publish(rig.connect("publisher"), "all/a")
        rig.pass()
        #expect(readers.count { $0.received.count == 1 } == 10)
        #expect(rig.drops(.fanoutLimit) == 20)
    }

    @Test(
        "all ranges share the record of a large message, and the next message follows it",
        arguments: [QoS.atLeastOnce, .exactlyOnce], [UInt32(0), 600])
    func largeMessage(qos: QoS, publisherExpiry: UInt32) throws {
        let rig = try SettingRig(workers: 1) { $0.fanOut.storedCopyBytesMax = 500_000 }
        let worker = rig.rig.rigWorkers[0].worker
        let readers = (0..<24).map { rig.connect("reader-\($0)", expiry: 600) }
        for reader in readers { #expect(rig.subscribe(reader, "all/#") == "0x2") }
        let publisher = rig.connect("publisher", expiry: publisherExpiry)
        let image = String(repeating: "x", count: 600_000)
        publisher.publish("all/image", image, qos: qos)
        publisher.publish("all/command", "install", qos: qos)
        var chargedMax = 0
        let isDone = rig.settle {
            chargedMax = max(chargedMax, rig.rig.options.load.large.byteCount(of: .uploads))
            return readers.allSatisfy { $0.received.count == 2 } && publisher.sending.isEmpty
        }
        #expect(isDone && worker.client.map[.inbox].count > 1)
        #expect((600_000..<1_300_000).contains(chargedMax))
        let isInOrder = readers.allSatisfy { $0.payloads == [image, "install"] }
        #expect(isInOrder)
    }

    @Test("a large message reaches every offline session if all its copies fit into the quota")
    func largeMessageNearQuota() throws {
        let (images, size) = (8, 300_000)
        let rig = try SettingRig(workers: 1) { $0.fanOut.storedCopyBytesMax = 250_000 }
        let ranges = rig.rig.rigWorkers[0].worker.client.map[.inbox].count
        try rig.set(["TotalPersistentSessionSpaceBytes": "\(images * ranges * size + size / 3)"])
        let readers = (0..<12).map { rig.connect("reader-\($0)", expiry: 600) }
        for reader in readers {
            #expect(rig.subscribe(reader, "all/#") == "0x2")
            rig.end(reader)
        }
        let publisher = rig.connect("publisher")
        for _ in 0..<images {
            publisher.publish("all/image", String(repeating: "x", count: size), qos: .atLeastOnce)
            #expect(rig.settle { publisher.sending.isEmpty })
        }
        for reader in readers { rig.connect(reader, expiry: 600) }
        rig.settle { readers.allSatisfy { $0.received.count == images } }
        #expect(readers.map(\.received.count) == readers.map { _ in images })
    }
}
