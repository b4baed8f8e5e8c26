import Base
import EventLoops
import Glibc
import MQTT

/// Benchmarks of the whole path through a worker: input bytes, session machine, route plan,
/// delivery, output bytes.
enum WorkerScenarios {
    static let all: [Scenario] = [
        Scenario(
            name: "worker-qos0-311",
            what: "QoS 0 from one client to one other, 20 per read; topic 33, payload 64",
            make: { pair(.v311, .atMostOnce) }),
        Scenario(name: "worker-qos0", what: "the same in 5.0", make: { pair(.v5, .atMostOnce) }),
        Scenario(
            name: "worker-qos0-single", what: "the same, one per read", count: 4_000,
            make: { pair(.v5, .atMostOnce, batch: 1) }),
        Scenario(
            name: "worker-qos0-large", what: "the same with a payload of 48 KiB", count: 1_000,
            make: { large(48 << 10, .atMostOnce) }),
        Scenario(
            name: "worker-qos1", what: "QoS 1, acknowledged by both sides, 20 per read",
            make: { pair(.v5, .atLeastOnce) }),
        Scenario(
            name: "worker-qos1-topics", what: "the same over 10,000 topics with one subscriber",
            make: { fleet(workers: 1) }),
        Scenario(
            name: "worker-qos1-topics-across", what: "the same to a client of another loop",
            make: { fleet(workers: 2) }),
        Scenario(
            name: "worker-qos2", what: "QoS 2, all eight packets, 20 per read", count: 4_000,
            make: { pair(.v5, .exactlyOnce) }),
        Scenario(
            name: "worker-qos0-across", what: "QoS 0 to a client of another loop",
            make: { pair(.v5, .atMostOnce, workers: 2) }),
        Scenario(
            name: "worker-qos1-across", what: "QoS 1 to a client of another loop",
            make: { pair(.v5, .atLeastOnce, workers: 2) }),
        Scenario(
            name: "worker-qos1-stored", what: "QoS 1 to an online persistent session",
            count: 2_000, make: { pair(.v5, .atLeastOnce, expirySeconds: 3_600) }),
        Scenario(
            name: "worker-qos1-stored-single", what: "the same, one per read", count: 1_000,
            make: { pair(.v5, .atLeastOnce, batch: 1, expirySeconds: 3_600) }),
        Scenario(
            name: "worker-qos1-stored-group", what: "the same to a group's member, 20 per read",
            count: 2_000,
            make: { pair(.v5, .atLeastOnce, expirySeconds: 3_600, prefix: "$share/group/") }),
        Scenario(
            name: "worker-qos1-stored-large", what: "48 KiB to an online persistent session",
            count: 100, make: { large(48 << 10, .atLeastOnce, expirySeconds: 3_600) }),
        Scenario(
            name: "worker-qos1-direct", what: "QoS 1 to a persistent session, one per read",
            count: 2_000, make: { direct() }),
        Scenario(
            name: "worker-qos1-direct-across", what: "the same to a member on another loop",
            count: 2_000, make: { direct(workers: 2, prefix: "$share/group/") }),
        Scenario(
            name: "worker-qos1-direct-batch", what: "QoS 1 to a persistent session, 20 per read",
            count: 4_000, make: { direct(batch: 20) }),
        Scenario(
            name: "worker-shared-qos1", what: "QoS 1 to one of ten members of a shared group",
            count: 4_000, make: { shared() }),
        Scenario(
            name: "worker-fan-out-100", what: "QoS 0 to 100 clients: one delivery", count: 20_000,
            make: { fanOut(.atMostOnce) }),
        Scenario(name: "worker-unmatched", what: "QoS 0, no subscriber", make: { unmatched() }),
        Scenario(
            name: "worker-unique-1k",
            what: "QoS 0, every topic for the first time, 1,000 filters", count: 2_000,
            make: { unique(filters: 1_000) }),
        Scenario(
            name: "worker-unique-100k", what: "the same with 100,000 filters", count: 2_000,
            isHeavy: true,
            make: { unique(filters: 100_000) }),
        Scenario(
            name: "worker-subscribe", what: "SUBSCRIBE and UNSUBSCRIBE of one filter, acknowledged",
            count: 500, make: { subscribe() }),
        Scenario(
            name: "worker-subscribe-stored", what: "the same in a persistent session", count: 200,
            make: { subscribe(expirySeconds: 3_600) }),
        Scenario(
            name: "worker-subscribe-stored-3k", what: "the same beside 3,000 other filters",
            count: 200, make: { subscribe(expirySeconds: 3_600, others: 3_000) }),
        Scenario(
            name: "worker-subscribe-100",
            what: "a filter subscribed and unsubscribed, 100 a packet",
            count: 2_000, make: { subscribeMany(100) }),
        Scenario(
            name: "worker-subscribe-1k", what: "the same with 1,000 a packet", count: 2_000,
            make: { subscribeMany(1_000) }),
        Scenario(
            name: "worker-subscribe-1k-wildcard", what: "the same with filters that end in #",
            count: 2_000, make: { subscribeMany(1_000, ending: "#") }),
        Scenario(
            name: "worker-subscribe-1k-stored", what: "1,000 a packet in a persistent session",
            count: 2_000, make: { subscribeMany(1_000, expirySeconds: 3_600) }),
        Scenario(
            name: "worker-connect", what: "connection, CONNECT, DISCONNECT, close", count: 200,
            make: { connect() }),
        Scenario(name: "worker-ping", what: "PINGREQ answered, 20 per read", make: { ping() }),
    ]

    static let topic = String(decoding: CodecScenarios.topic, as: UTF8.self)

    /// Encodes PUBLISH packets as they appear in one read, with packet ids from 1.
    static func publishes(
        _ count: Int, _ version: ProtocolVersion, _ qos: QoS, topic: [UInt8] = CodecScenarios.topic
    ) -> [UInt8] {
        publishes(on: Array(repeating: topic, count: count), version, qos)
    }

    private static func publishes(
        on topics: [[UInt8]], _ version: ProtocolVersion, _ qos: QoS
    ) -> [UInt8] {
        var writer = ByteWriter()
        for (index, topic) in zip(1..., topics) {
            PublishEncoding.encode(
                PublishFields(
                    version: version, qos: qos, dup: false, retain: false,
                    packetID: qos == .atMostOnce ? 0 : UInt16(index), topicAlias: 0,
                    messageExpiry: nil),
                topic: topic, forwarded: [], subscriptionIDs: [],
                payload: CodecScenarios.payload, into: &writer)
        }
        return writer.array
    }

    /// Acknowledgements with packet ids from 1.
    private static func acknowledgements(_ count: Int, _ type: PacketType) -> [UInt8] {
        var writer = ByteWriter()
        for index in 1...count {
            AckEncoding.write(
                type, .v5, packetID: UInt16(index), reasonCode: .success, into: &writer)
        }
        return writer.array
    }

    /// Builds acknowledgements for the packets in `bytes`, which all have the same size.
    private static func respond(
        _ bytes: UnsafeRawBufferPointer, _ type: PacketType, _ count: Int,
        _ position: AckBuffer
    ) -> UnsafeRawBufferPointer {
        let size = bytes.count / count
        for index in 0..<count {
            // In a PUBLISH, the packet id follows the two header bytes and the length-prefixed
            // topic. In an acknowledgement, it follows the header.
            let offset = index * size + (size == 4 ? 2 : 4 + CodecScenarios.topic.count)
            let packetID = bytes.loadUnaligned(fromByteOffset: offset, as: UInt16.self)
            _ = AckEncoding.write(
                type, .v5, packetID: UInt16(bigEndian: packetID), reasonCode: .success,
                to: position.base + index * 4)
        }
        return UnsafeRawBufferPointer(start: position.base, count: count * 4)
    }

    private final class AckBuffer {
        let base = UnsafeMutableRawPointer.allocate(byteCount: 4_096, alignment: 16)
        deinit { base.deallocate() }
    }

    private static func pair(
        _ version: ProtocolVersion, _ qos: QoS, batch: Int = 20, workers: Int = 1,
        expirySeconds: UInt32 = 0, prefix: String = "", isDirect: Bool = false
    ) -> (Int) -> UInt64 {
        let stage = WorkerFixture(workers: workers, isDirect: isDirect)
        let publisher = stage.client(version)
        let subscriber = stage.client(
            on: workers - 1, version, expirySeconds: expirySeconds)
        subscriber.subscribe([prefix + topic], qos: qos)
        let exchange = Exchange(
            publisher, subscriber, publishes(batch, version, qos), batch: batch, qos)
        return { count in
            var sum: UInt64 = 0
            for _ in 0..<(count / batch) { sum &+= exchange.run() }
            withExtendedLifetime(stage) {}
            return sum
        }
    }

    private static func direct(
        batch: Int = 1, workers: Int = 1, prefix: String = ""
    ) -> (Int) -> UInt64 {
        let run = pair(
            .v5, .atLeastOnce, batch: batch, workers: workers, expirySeconds: 3_600, prefix: prefix,
            isDirect: true)
        // The first messages are stored.
        _ = run(200 * batch)
        return run
    }

    /// With QoS 0, the payload is sent from the read buffer, so nothing is allocated for it.
    private static func large(_ size: Int, _ qos: QoS, expirySeconds: UInt32 = 0) -> (Int) -> UInt64
    {
        let stage = WorkerFixture(workers: 1)
        let publisher = stage.client()
        let subscriber = stage.client(on: 0, .v5, expirySeconds: expirySeconds)
        subscriber.subscribe([topic], qos: qos)
        var writer = ByteWriter()
        PublishEncoding.encode(
            PublishFields(
                version: .v5, qos: qos, dup: false, retain: false,
                packetID: qos == .atMostOnce ? 0 : 1, topicAlias: 0, messageExpiry: nil),
            topic: CodecScenarios.topic, forwarded: [], subscriptionIDs: [],
            payload: [UInt8](repeating: 7, count: size), into: &writer)
        let packet = writer.array
        let position = AckBuffer()
        return { count in
            var sum: UInt64 = 0
            for _ in 0..<count {
                publisher.send(packet)
                let delivered = subscriber.receive(packet.count)
                sum &+= UInt64(delivered.count)
                guard qos != .atMostOnce else { continue }
                // The packet's length takes two bytes more than `respond` expects.
                let rest = UnsafeRawBufferPointer(rebasing: delivered[2...])
                subscriber.send(respond(rest, .puback, 1, position))
                publisher.receive(4)
            }
            withExtendedLifetime(stage) {}
            return sum
        }
    }

    /// A gateway that publishes on one topic per device, in turn, to a wildcard subscriber.
    private static func fleet(workers: Int) -> (Int) -> UInt64 {
        let stage = WorkerFixture(workers: workers)
        let publisher = stage.client()
        let subscriber = stage.client(on: workers - 1)
        subscriber.subscribe(["fleet/#"], qos: .atLeastOnce)
        // As long as the topic of the other scenarios, which `respond` relies on.
        let topics = (10_000..<20_000).map {
            Array("fleet/\($0)/".utf8) + CodecScenarios.topic.dropFirst(12)
        }
        let reads = stride(from: 0, to: topics.count, by: 20).map {
            publishes(on: Array(topics[$0..<$0 + 20]), .v5, .atLeastOnce)
        }
        let position = AckBuffer()
        var next = 0
        func run(_ count: Int) -> UInt64 {
            var sum: UInt64 = 0
            for _ in 0..<(count / 20) {
                next = (next + 1) % reads.count
                publisher.send(reads[next])
                let delivered = subscriber.receive(reads[next].count)
                sum &+= UInt64(delivered[delivered.count - 1])
                subscriber.send(respond(delivered, .puback, 20, position))
                publisher.receive(80)
            }
            withExtendedLifetime(stage) {}
            return sum
        }
        // A topic enters the route cache on its second miss.
        Measurement.consume(run(2 * topics.count))
        return run
    }

    /// One batch of publishes, with all the acknowledgements that its QoS requires.
    private struct Exchange {
        let publisher: BenchClient
        let subscriber: BenchClient
        let block: [UInt8]
        let batch: Int
        let qos: QoS
        let position = AckBuffer()
        let pubrels: [UInt8]

        init(
            _ publisher: BenchClient, _ subscriber: BenchClient, _ block: [UInt8], batch: Int,
            _ qos: QoS
        ) {
            self.publisher = publisher
            self.subscriber = subscriber
            self.block = block
            self.batch = batch
            self.qos = qos
            pubrels = acknowledgements(batch, .pubrel)
        }

        func run() -> UInt64 {
            publisher.send(block)
            let delivered = subscriber.receive(block.count)
            switch qos {
            case .atMostOnce: break
            case .atLeastOnce:
                subscriber.send(respond(delivered, .puback, batch, position))
                publisher.receive(batch * 4)
            case .exactlyOnce:
                subscriber.send(respond(delivered, .pubrec, batch, position))
                publisher.receive(batch * 4)
                publisher.send(pubrels)
                let released = subscriber.receive(batch * 4)
                subscriber.send(respond(released, .pubcomp, batch, position))
                publisher.receive(batch * 4)
            }
            return UInt64(delivered[delivered.count - 1])
        }
    }

    private static func shared() -> (Int) -> UInt64 {
        let stage = WorkerFixture(workers: 1)
        let publisher = stage.client()
        let members = (0..<10).map { _ in stage.client() }
        for member in members { member.subscribe(["$share/group/" + topic], qos: .atLeastOnce) }
        let block = publishes(20, .v5, .atLeastOnce)
        let position = AckBuffer()
        return { count in
            var sum: UInt64 = 0
            for _ in 0..<(count / 20) {
                publisher.send(block)
                publisher.receive(80)
                // The number that each member gets depends on how the broker batches its
                // round-robin.
                var left = 20
                for member in members {
                    let delivered = member.take()
                    let count = delivered.count / (block.count / 20)
                    guard count > 0 else { continue }
                    member.send(respond(delivered, .puback, count, position))
                    sum &+= UInt64(delivered[delivered.count - 1])
                    left -= count
                }
                if left != 0 { Output.fail("\(left) of 20 messages reached no group member") }
            }
            withExtendedLifetime(stage) {}
            return sum
        }
    }

    private static func fanOut(_ qos: QoS) -> (Int) -> UInt64 {
        let stage = WorkerFixture(workers: 1)
        let publisher = stage.client()
        let subscribers = (0..<100).map { _ in stage.client() }
        for subscriber in subscribers { subscriber.subscribe([topic], qos: qos) }
        let block = publishes(20, .v5, qos)
        return { count in
            var sum: UInt64 = 0
            for _ in 0..<(count / 2_000) {
                publisher.send(block)
                for subscriber in subscribers {
                    sum &+= UInt64(subscriber.receive(block.count)[0])
                }
            }
            withExtendedLifetime(stage) {}
            return sum
        }
    }

    private static func unmatched() -> (Int) -> UInt64 {
        let stage = WorkerFixture(workers: 1)
        let publisher = stage.client()
        let block = publishes(20, .v5, .atMostOnce) + [0xC0, 0x00]
        return { count in
            var sum: UInt64 = 0
            for _ in 0..<(count / 20) {
                publisher.send(block)
                // The response to the trailing PINGREQ proves that the publishes were handled.
                sum &+= UInt64(publisher.receive(2)[0])
            }
            withExtendedLifetime(stage) {}
            return sum
        }
    }

    private static func unique(filters: Int) -> (Int) -> UInt64 {
        let stage = WorkerFixture(
            workers: 1, settings: ["MaxTopicFiltersPerInbox": "\(filters)"])
        let publisher = stage.client()
        let subscriber = stage.client()
        let other = stage.client()
        for start in stride(from: 0, to: filters, by: 100) {
            other.subscribe((start..<start + 100).map { "site/\($0 / 1_000)/+/\($0)/state" })
        }
        subscriber.subscribe(["site/+/line/#"])
        let name = Array("site/17/line/000000000000000/state".utf8)
        let digits = 2 + 2 + 13
        var block = publishes(20, .v5, .atMostOnce, topic: name)
        let size = block.count / 20
        var next = 0
        return { count in
            var sum: UInt64 = 0
            for _ in 0..<(count / 20) {
                for index in 0..<20 {
                    next += 1
                    var rest = next
                    for position in 0..<15 {
                        block[index * size + digits + 14 - position] = UInt8(0x30 + rest % 10)
                        rest /= 10
                    }
                }
                publisher.send(block)
                sum &+= UInt64(subscriber.receive(block.count)[0])
            }
            // Freeing `other` would close its connection and remove its filters.
            withExtendedLifetime((stage, other)) {}
            return sum
        }
    }

    private static func subscribe(expirySeconds: UInt32 = 0, others: Int = 0) -> (Int) -> UInt64 {
        let stage = WorkerFixture(workers: 1)
        let client = stage.client(expirySeconds: expirySeconds)
        for start in stride(from: 0, to: others, by: 100) {
            client.subscribe((start..<start + 100).map { "site/device/\($0)/command" })
        }
        var writer = ByteWriter()
        let options = SubscriptionOptions(
            maximumQoS: .atLeastOnce, noLocal: false, retainAsPublished: false,
            retainHandling: .send)
        SubscribeRequest(
            packetID: 1,
            entries: [SubscribeRequest.Entry(filter: Array("a/+/c".utf8), options: options)]
        ).encode(.v5, into: &writer)
        let subscribe = writer.array
        writer.removeAll()
        UnsubscribeRequest(packetID: 2, filters: [Array("a/+/c".utf8)]).encode(.v5, into: &writer)
        let unsubscribe = writer.array
        return { count in
            var sum: UInt64 = 0
            for _ in 0..<count {
                client.send(subscribe)
                sum &+= UInt64(client.receive(6)[0])
                client.send(unsubscribe)
                sum &+= UInt64(client.receive(6)[0])
            }
            withExtendedLifetime(stage) {}
            return sum
        }
    }

    private static func subscribeMany(
        _ filterCount: Int, ending: String = "command", expirySeconds: UInt32 = 0
    ) -> (Int) -> UInt64 {
        let stage = WorkerFixture(workers: 1)
        let client = stage.client(expirySeconds: expirySeconds)
        let filters = (0..<filterCount).map { Array("site/device/\($0)/\(ending)".utf8) }
        let options = SubscriptionOptions(
            maximumQoS: .atLeastOnce, noLocal: false, retainAsPublished: false,
            retainHandling: .send)
        let subscribe = SubscribeRequest(
            packetID: 1, entries: filters.map { .init(filter: $0, options: options) })
        let unsubscribe = UnsubscribeRequest(packetID: 2, filters: filters)
        return { count in
            for _ in 0..<(count / filterCount) {
                client.request({ subscribe.encode(.v5, into: &$0) }, response: .suback)
                client.request({ unsubscribe.encode(.v5, into: &$0) }, response: .unsuback)
            }
            withExtendedLifetime(stage) {}
            return UInt64(count)
        }
    }

    private static func connect() -> (Int) -> UInt64 {
        let stage = WorkerFixture(workers: 1)
        return { count in
            var sum: UInt64 = 0
            for _ in 0..<count {
                let client = stage.client()
                client.send([0xE0, 0x00])
                client.end()
                stage.leave(0)
                sum &+= UInt64(client.version.rawValue)
            }
            return sum
        }
    }

    private static func ping() -> (Int) -> UInt64 {
        let stage = WorkerFixture(workers: 1)
        let client = stage.client()
        let block = (0..<20).flatMap { _ in [0xC0, 0x00] as [UInt8] }
        return { count in
            var sum: UInt64 = 0
            for _ in 0..<(count / 20) {
                client.send(block)
                sum &+= UInt64(client.receive(40)[0])
            }
            withExtendedLifetime(stage) {}
            return sum
        }
    }
}
