import Base
import Broker
import MQTT
import Policy
import Queues
import Simulation
import Testing

@Suite("Large messages in outboxes, groups and streams")
struct LargeBacklogTests {
    private static let imageBytes = 600_000

    private static func image(_ number: Int) -> String {
        "\(number)" + String(repeating: "x", count: imageBytes)
    }

    /// The first characters, so that a failure does not print whole images.
    private static func names(_ client: RigClient) -> [String] {
        client.payloads.map { "\($0.prefix { $0 != "x" })/\($0.count > imageBytes)" }
    }

    private static func fillForwards(_ rig: Rig) -> LargeMemory.Admission? {
        let memory = rig.options.load.large
        return memory.reserve(memory.limit(of: .forwards), in: .forwards)
    }

    /// Older cluster versions copy large messages into their frames.
    private func node(_ settings: [String: String] = [:], workers: Int) throws -> SettingRig {
        let rig = try SettingRig(settings, workers: workers) {
            $0.hasDisk = true
            $0.versions = [.supported]
        }
        let isCurrent = rig.settle {
            rig.rig.rigWorkers.allSatisfy { $0.worker.sendBuffer.versions.active.pullsLargeRecords }
        }
        #expect(isCurrent)
        return rig
    }

    @Test("an outbox keeps large messages on disk while their pool is full, and keeps their order")
    func outbox() throws {
        let rig = try node(workers: 2)
        let reader = rig.connect("reader", to: 1, expiry: 600)
        #expect(rig.subscribe(reader, "t") == "0x2")
        var other = Self.fillForwards(rig.rig)
        let camera = rig.connect("camera", .v311, expiry: 600)
        for payload in ["1", Self.image(2), "3", Self.image(4), "5"] {
            camera.publish("t", payload, qos: .exactlyOnce)
        }
        #expect(rig.settle { !reader.received.isEmpty })
        rig.pass(300)
        #expect(Self.names(reader) == ["1/false"] && other != nil)
        other = nil
        rig.settle { reader.received.count == 5 }
        #expect(Self.names(reader) == ["1/false", "2/true", "3/false", "4/true", "5/false"])
        #expect(rig.settle { rig.rig.options.load.large.byteCount(of: .forwards) == 0 })
    }

    @Test("a group's large messages wait on disk while their tenant's memory is full")
    func group() throws {
        let rig = try node(["TotalSessionMemoryBytes": "\(3 << 20)"], workers: 1)
        let members = (0..<12).map { rig.connect("member-\($0)", expiry: 600) }
        for member in members {
            #expect(rig.subscribe(member, "$share/g/t", qos: .atLeastOnce) == "0x1")
            rig.end(member)
            member.defersAcknowledgements = true
        }
        let publisher = rig.connect("publisher")
        for number in 0..<20 { #expect(rig.publish(publisher, "t", Self.image(number)) == "0x0") }
        var (received, usedMax) = (0, 0)
        func sample() {
            received = members.reduce(0) { $0 + $1.received.count }
            usedMax = max(usedMax, rig.used(.totalSessionMemoryBytes))
        }
        for member in members {
            rig.connect(member, expiry: 600)
            rig.pass(50)
            sample()
        }
        #expect(received > 0 && received < 10)
        rig.settle(20_000) {
            sample()
            for member in members { member.sendDeferred() }
            return received >= 20
        }
        let names = members.flatMap(Self.names).sorted()
        #expect(names == (0..<20).map { "\($0)/true" }.sorted())
        #expect(usedMax < 6 << 20)
    }

    private func stream() throws -> QueueStage {
        let cluster = try QueueStage()
        let stream = StoredStream("s", in: .standard, number: 1, topics: ["a"])
        cluster.trace(Reconciler(try cluster.store(stream)))
        return cluster
    }

    @Test("each reader of a stream gets a large message whole, under its own topic")
    func cleanReaders() throws {
        let cluster = try stream()
        let readers = (0..<6).map { cluster.stage.client("reader-\($0)") }
        for reader in readers {
            #expect(cluster.stage.subscribe(reader, "$replay/s/earliest/+/#") == [.grantedQoS2])
        }
        readers[0].publish("a", Self.image(1), qos: .atLeastOnce)
        cluster.stage.settle(readers) { readers.allSatisfy { !$0.received.isEmpty } }
        let isWhole = readers.allSatisfy { $0.payloads == [Self.image(1)] }
        #expect(isWhole)
        #expect(readers.allSatisfy { $0.received.first?.topic.hasPrefix("$replay/s/") == true })
    }

    @Test("persistent readers are fed a large message only while its pool has room")
    func persistentReaders() throws {
        let stage = try stream().stage
        let readers = (0..<3).map { stage.client("reader-\($0)", to: $0, expiry: 600) }
        for reader in readers {
            #expect(stage.subscribe(reader, "$replay/s/earliest/+/#") == [.grantedQoS2])
        }
        var other = Self.fillForwards(stage.rig)
        readers[0].publish("a", Self.image(1), qos: .atLeastOnce)
        readers[0].publish("a", "2", qos: .atLeastOnce)
        stage.pass(readers, for: .seconds(1))
        #expect(readers.allSatisfy { $0.received.isEmpty } && other != nil)
        other = nil
        stage.pass(readers, for: .seconds(2))
        #expect(readers.map(Self.names) == Array(repeating: ["1/true", "2/false"], count: 3))
        #expect(stage.rig.options.load.large.byteCount(of: .forwards) == 0)
    }
}
