import Base
import MQTT
import NodeSetup
import Simulation
import TestKit
import Testing

/// Tests reads in which every PUBLISH has another topic.
@Suite("Batches of publishes on different topics")
struct MixedTopicBatchTests {
    /// The topics differ in length, so that the packet IDs are at different offsets.
    private static let devices = (0..<12).map { "plant/\($0 * $0 * $0)/heat" }

    /// One packet for each topic. A payload repeats its topic.
    private static func read(
        _ topics: [String], _ version: ProtocolVersion = .v5, _ qos: QoS = .atLeastOnce,
        from first: Int = 0
    ) -> [UInt8] {
        topics.enumerated().flatMap { index, topic in
            PublishBatchTests.publishes(
                version, topic, qos, first + index..<first + index + 1, payload: topic)
        }
    }

    /// Publishes on the topics until their routes are cached on the publisher's worker.
    private func warm(
        _ stage: RigStage, _ topics: [String], _ publisher: RigClient, _ receivers: [RigClient]
    ) {
        for _ in 0..<3 {
            publisher.sendRaw(Self.read(topics, publisher.version, .atMostOnce))
            stage.pass([publisher] + receivers, turns: 50)
        }
    }

    /// The topics that a client has received after its first `skipped` messages.
    private func topics(_ client: RigClient, after skipped: Int) -> [String] {
        #expect(client.complaints == [])
        #expect(client.received.allSatisfy { $0.topic == $0.payload })
        return client.received.dropFirst(skipped).map(\.topic)
    }

    @Test(
        "topics with the same receivers form one batch, and every message keeps its topic",
        arguments: [ProtocolVersion.v311, .v5], QoS.allCases)
    func sameReceivers(version: ProtocolVersion, qos: QoS) throws {
        let stage = try RigStage()
        let publisher = stage.client("publisher", version: version)
        // The last receiver needs its own encoding, so its worker takes the batch apart.
        let receivers = [version, version, version == .v5 ? .v311 : .v5].enumerated().map {
            stage.client("to-\($0.offset)", to: $0.offset, version: $0.element)
        }
        for receiver in receivers { _ = stage.subscribe(receiver, "plant/+/heat") }
        warm(stage, Self.devices, publisher, receivers)
        let frames = stage.rig.rigWorkers[1].worker.metrics[.deliveriesReceived]
        publisher.sendRaw(Self.read(Self.devices, version, qos))
        stage.pass([publisher] + receivers, turns: 100)
        for receiver in receivers {
            #expect(topics(receiver, after: 36) == Self.devices)
            #expect(receiver.received.dropFirst(36).allSatisfy { $0.qos == qos })
        }
        #expect(publisher.codes.count == (qos == .atMostOnce ? 0 : 12))
        // One frame for the first packet and one for the batch.
        #expect(stage.rig.rigWorkers[1].worker.metrics[.deliveriesReceived] - frames == 2)
    }

    @Test("a topic with other receivers ends the batch", arguments: [1, 3])
    func otherReceivers(workers: Int) throws {
        let stage = try RigStage(workers: workers)
        let publisher = stage.client("publisher")
        let (all, one) = (stage.client("all"), stage.client("one"))
        _ = stage.subscribe(all, "plant/#")
        _ = stage.subscribe(one, Self.devices[4])
        let sent = Self.devices[..<8] + ["nowhere"] + Self.devices[8...]
        warm(stage, Array(sent), publisher, [all, one])
        publisher.sendRaw(Self.read(Array(sent)))
        stage.pass([publisher, all, one], turns: 100)
        #expect(topics(all, after: 36) == Self.devices)
        #expect(topics(one, after: 3) == [Self.devices[4]])
        #expect(publisher.codes[9] == .noMatchingSubscribers)
    }

    @Test(
        "a new wildcard subscription gets its topic from the middle of a read", arguments: [1, 3])
    func newSubscription(workers: Int) throws {
        let stage = try RigStage(workers: workers)
        let publisher = stage.client("publisher")
        let (all, late) = (stage.client("all"), stage.client("late"))
        _ = stage.subscribe(all, "plant/#")
        warm(stage, Self.devices, publisher, [all])
        _ = stage.subscribe(late, "plant/125/+")
        publisher.sendRaw(Self.read(Self.devices))
        stage.pass([publisher, all, late], turns: 100)
        #expect(topics(all, after: 36) == Self.devices)
        #expect(topics(late, after: 0) == ["plant/125/heat"])
    }

    @Test("a denied topic is refused although another client has cached its routes")
    func deniedTopic() throws {
        let rules = "deny publish plant/27/heat user=limited\ndefault allow\n"
        let stage = try RigStage(FileAuthoriser(try RigStage.table(rules)), workers: 1)
        let trusted = stage.client("trusted", user: "trusted")
        let limited = stage.client("limited", user: "limited")
        let receiver = stage.client("receiver", user: "trusted")
        _ = stage.subscribe(receiver, "plant/#")
        warm(stage, Self.devices, trusted, [receiver])
        limited.sendRaw(Self.read(Array(Self.devices[..<5])))
        stage.pass([limited, receiver], turns: 100)
        #expect(topics(receiver, after: 36) == [0, 1, 2, 4].map { Self.devices[$0] })
        #expect(limited.codes[4] == .notAuthorized)
    }

    @Test(
        "an invalid topic in a read closes the connection after the packets before it",
        arguments: ["plant/+/heat", "plant/\0/heat", ""])
    func invalidTopic(topic: String) throws {
        let stage = try RigStage(workers: 1)
        let (publisher, receiver) = (stage.client("publisher"), stage.client("receiver"))
        _ = stage.subscribe(receiver, "#")
        warm(stage, Self.devices, publisher, [receiver])
        var mixed = Self.devices
        mixed.insert(topic, at: 5)
        publisher.sendRaw(Self.read(mixed))
        stage.pass([publisher, receiver], turns: 100)
        #expect(publisher.disconnect != nil)
        #expect(topics(receiver, after: 36) == Array(Self.devices[..<5]))
    }

    @Test("messages that return to their shared group keep their topics")
    func returnedToGroup() throws {
        let stage = try RigStage(workers: 1)
        let publisher = stage.client("publisher")
        let (leaving, staying) = (stage.client("leaving"), stage.client("staying"))
        for member in [leaving, staying] {
            _ = stage.subscribe(member, "$share/g/plant/#", qos: .atLeastOnce)
        }
        warm(stage, Self.devices, publisher, [leaving, staying])
        let before = (leaving: leaving.received.count, staying: staying.received.count)
        leaving.acknowledges = false
        for round in 0..<4 { publisher.sendRaw(Self.read(Self.devices, from: round * 12)) }
        stage.pass([publisher, leaving, staying], turns: 100)
        #expect(topics(leaving, after: before.leaving).count > 1)
        leaving.cut()
        stage.settle([staying]) { staying.received.count == before.staying + 48 }
        let expected = Self.devices.flatMap { Array(repeating: $0, count: 4) }
        #expect(topics(staying, after: before.staying).sorted() == expected.sorted())
    }
}
