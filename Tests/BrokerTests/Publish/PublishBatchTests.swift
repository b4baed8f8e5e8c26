import Base
import MQTT
import Policy
import Simulation
import TestKit
import Testing

/// Tests several PUBLISH packets in one read. What the worker determines for one packet is reused
/// for the following ones.
@Suite("Batches of publishes")
struct PublishBatchTests {
    static func publishes(
        _ version: ProtocolVersion, _ topic: String, _ qos: QoS, _ numbers: Range<Int>,
        payload: String? = nil
    ) -> [UInt8] {
        var writer = ByteWriter()
        for number in numbers {
            PublishEncoding.encode(
                PublishFields(
                    version: version, qos: qos, dup: false, retain: false,
                    packetID: qos == .atMostOnce ? 0 : UInt16(number + 1), topicAlias: 0,
                    messageExpiry: nil),
                topic: Array(topic.utf8), forwarded: [], subscriptionIDs: [],
                payload: Array((payload ?? "\(number)").utf8), into: &writer)
        }
        return writer.array
    }

    private func numbers(_ range: Range<Int>) -> [String] { range.map { "\($0)" } }

    /// Runs a fixed number of turns without waiting for any condition.
    private func rest(_ rig: Rig, _ clients: [RigClient]) {
        _ = rig.settle(clients, 50) { false }
    }

    private func payloads(_ client: RigClient, _ topic: String) -> [String] {
        client.received.filter { $0.topic == topic }.map(\.payload)
    }

    @Test(
        "a batch reaches receivers of every version and QoS once, in order per topic",
        arguments: [ProtocolVersion.v31, .v311, .v5], [QoS.atMostOnce, .atLeastOnce, .exactlyOnce])
    func everyReceiver(version: ProtocolVersion, qos: QoS) {
        let rig = Rig(seed: 21)
        let publisher = RigClient(rig, "publisher", version: version)
        let receivers = [ProtocolVersion.v311, .v5].flatMap { version in
            QoS.allCases.map { (RigClient(rig, "to-\(version)-\($0)", version: version), $0) }
        }
        let all = [publisher] + receivers.map(\.0)
        for client in all { client.connect(to: 0) }
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        let asked = receivers.map { $0.0.subscribe(["plant/+/heat"], qos: $0.1) }
        #expect(
            rig.settle(all) { zip(receivers, asked).allSatisfy { $0.0.responses[$1] != nil } })
        publisher.sendRaw(
            Self.publishes(version, "plant/7/heat", qos, 0..<12)
                + Self.publishes(version, "plant/8/heat", qos, 12..<15)
                + Self.publishes(version, "plant/7/heat", qos, 15..<20))
        #expect(rig.settle(all) { receivers.allSatisfy { $0.0.received.count >= 20 } })
        for (receiver, granted) in receivers {
            #expect(payloads(receiver, "plant/7/heat") == numbers(0..<12) + numbers(15..<20))
            #expect(payloads(receiver, "plant/8/heat") == numbers(12..<15))
            #expect(receiver.received.allSatisfy { $0.qos == min(qos, granted) })
        }
        #expect(receivers.flatMap(\.0.complaints) == [])
        if qos == .atLeastOnce { #expect(publisher.codes.count == 20) }
    }

    @Test("a single receiver gets a batch in its own version and QoS")
    func oneReceiver() {
        for (version, qos) in [(ProtocolVersion.v311, QoS.atMostOnce), (.v5, .atLeastOnce)] {
            let rig = Rig(seed: 22)
            let publisher = RigClient(rig, "publisher", version: .v5)
            let receiver = RigClient(rig, "receiver", version: version)
            let all = [publisher, receiver]
            for client in all { client.connect(to: 0) }
            #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
            let asked = receiver.subscribe(["a/b"], qos: qos)
            #expect(rig.settle(all) { receiver.responses[asked] != nil })
            publisher.sendRaw(Self.publishes(.v5, "a/b", .atLeastOnce, 0..<20))
            #expect(rig.settle(all) { receiver.received.count >= 20 })
            #expect(receiver.received.map(\.payload) == numbers(0..<20))
            #expect(receiver.received.allSatisfy { $0.qos == qos })
            #expect(receiver.complaints == [])
        }
    }

    @Test(
        """
        an invalid packet in a batch closes the connection, and the packets before it are \
        delivered
        """)
    func faultyPacket() {
        let rig = Rig(seed: 23)
        let publisher = RigClient(rig, "publisher")
        let receiver = RigClient(rig, "receiver")
        let all = [publisher, receiver]
        for client in all { client.connect(to: 0) }
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        let asked = receiver.subscribe(["a/b"], qos: .atLeastOnce)
        #expect(rig.settle(all) { receiver.responses[asked] != nil })
        let good = Self.publishes(.v5, "a/b", .atLeastOnce, 0..<2)
        var bad = Self.publishes(.v5, "a/b", .atLeastOnce, 2..<3)
        // Set the packet ID to 0, which is invalid.
        bad[7] = 0
        bad[8] = 0
        publisher.sendRaw(good + bad + Self.publishes(.v5, "a/b", .atLeastOnce, 3..<4))
        #expect(rig.settle(all) { publisher.disconnect != nil })
        #expect(publisher.disconnect?.reasonCode == .protocolError)
        #expect(rig.settle(all) { receiver.received.count >= 2 })
        #expect(receiver.received.map(\.payload) == ["0", "1"])
    }

    @Test("an UNSUBSCRIBE between two batches applies to the second batch only")
    func routesInBetween() {
        let rig = Rig(seed: 24)
        let client = RigClient(rig, "client", version: .v311)
        let other = RigClient(rig, "other", version: .v311)
        let all = [client, other]
        for client in all { client.connect(to: 0) }
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        let asked = [client, other].map { $0.subscribe(["a/b"], qos: .atMostOnce) }
        #expect(rig.settle(all) { zip(all, asked).allSatisfy { $0.responses[$1] != nil } })
        // The first publish caches the topic's receivers.
        client.sendRaw(Self.publishes(.v311, "a/b", .atMostOnce, 0..<1))
        #expect(rig.settle(all) { all.allSatisfy { $0.received.count == 1 } })
        // Packet ID 900, filter a/b.
        let unsubscribe: [UInt8] = [0xA2, 7, 3, 0x84, 0, 3, 0x61, 0x2F, 0x62]
        client.sendRaw(
            Self.publishes(.v311, "a/b", .atMostOnce, 1..<6) + unsubscribe
                + Self.publishes(.v311, "a/b", .atMostOnce, 6..<11))
        #expect(rig.settle(all) { other.received.count >= 11 })
        #expect(other.received.map(\.payload) == numbers(0..<11))
        #expect(client.received.map(\.payload) == numbers(0..<6))
    }

    @Test("state cached from one read is not applied to the next read")
    func nextRead() {
        let rig = Rig(seed: 25)
        let publisher = RigClient(rig, "publisher")
        let receiver = RigClient(rig, "receiver")
        let all = [publisher, receiver]
        for client in all { client.connect(to: 0) }
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        let asked = receiver.subscribe(["a/b"], qos: .atLeastOnce)
        #expect(rig.settle(all) { receiver.responses[asked] != nil })
        var sent = 0
        for (topic, count) in [("a/b", 3), ("a/b", 3), ("a/c", 2), ("a/b", 2)] {
            publisher.sendRaw(Self.publishes(.v5, topic, .atLeastOnce, sent..<sent + count))
            sent += count
            #expect(rig.settle(all) { publisher.codes.count == sent })
        }
        #expect(receiver.received.map(\.payload) == numbers(0..<6) + numbers(8..<10))
    }

    @Test(
        "a QoS 0 batch is copied as a whole, and each message is counted",
        arguments: [ProtocolVersion.v31, .v311, .v5])
    func batches(version: ProtocolVersion) {
        let rig = Rig(seed: 26)
        let publisher = RigClient(rig, "publisher", version: version)
        let receivers = (0..<3).map { RigClient(rig, "to-\($0)", version: version) }
        let all = [publisher] + receivers
        for client in all { client.connect(to: 0) }
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        let asked = receivers.map { $0.subscribe(["a/b"], qos: .exactlyOnce) }
        #expect(rig.settle(all) { zip(receivers, asked).allSatisfy { $0.responses[$1] != nil } })
        publisher.sendRaw(Self.publishes(version, "a/b", .atMostOnce, 0..<1))
        #expect(rig.settle(all) { receivers.allSatisfy { $0.received.count == 1 } })
        let before = rig.rigWorkers[0].worker.metrics
        publisher.sendRaw(
            Self.publishes(version, "a/b", .atMostOnce, 1..<40)
                + Self.publishes(version, "a/c", .atMostOnce, 40..<42)
                + Self.publishes(version, "a/b", .atMostOnce, 42..<60))
        #expect(rig.settle(all) { receivers.allSatisfy { $0.received.count == 58 } })
        let after = rig.rigWorkers[0].worker.metrics
        #expect(after[.packetsIn] - before[.packetsIn] == 59)
        #expect(after[.publishesIn] - before[.publishesIn] == 59)
        #expect(after[.publishesOut] - before[.publishesOut] == 57 * 3)
        let size = Self.publishes(version, "a/b", .atMostOnce, 10..<11).count
        #expect(after[.publishBytesOut] - before[.publishBytesOut] == UInt64((57 * size - 9) * 3))
        for receiver in receivers {
            #expect(receiver.received.map(\.payload) == numbers(0..<40) + numbers(42..<60))
            #expect(receiver.complaints == [])
        }
    }

    @Test(
        "a QoS 1 or 2 batch is copied, acknowledged and counted as a whole",
        arguments: [ProtocolVersion.v31, .v311, .v5], [QoS.atLeastOnce, .exactlyOnce])
    func acknowledgedBatches(version: ProtocolVersion, qos: QoS) {
        let rig = Rig(seed: 28)
        let publisher = RigClient(rig, "publisher", version: version)
        let receivers = (0..<3).map { RigClient(rig, "to-\($0)", version: version) }
        let all = [publisher] + receivers
        for client in all { client.connect(to: 0) }
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        let asked = receivers.map { $0.subscribe(["a/b"], qos: .exactlyOnce) }
        #expect(rig.settle(all) { zip(receivers, asked).allSatisfy { $0.responses[$1] != nil } })
        publisher.sendRaw(Self.publishes(version, "a/b", qos, 0..<1))
        #expect(rig.settle(all) { receivers.allSatisfy { $0.received.count == 1 } })
        rest(rig, all)
        let worker = rig.rigWorkers[0].worker
        let before = worker.metrics
        let eventsBefore = worker.eventTotals
        publisher.sendRaw(Self.publishes(version, "a/b", qos, 1..<60))
        #expect(rig.settle(all) { receivers.allSatisfy { $0.received.count == 60 } })
        rest(rig, all)
        #expect(publisher.codes.count == 60)
        let after = worker.metrics
        #expect(after[.publishesIn] - before[.publishesIn] == 59)
        #expect(after[.publishesOut] - before[.publishesOut] == 59 * 3)
        // One acknowledgement to the publisher per message and, for QoS 2, one PUBREL to each
        // receiver.
        let isTwice = qos == .exactlyOnce
        #expect(after[.packetsOut] - before[.packetsOut] == (isTwice ? 59 * 4 : 59))
        #expect(after[.packetsIn] - before[.packetsIn] == (isTwice ? 59 * 7 : 59 * 4))
        let events = worker.eventTotals
        func counted(_ kind: EventKind) -> UInt64 {
            events.value(kind, of: .standard) - eventsBefore.value(kind, of: .standard)
        }
        #expect(counted(.disted) == 59 && counted(.delivered) == 59)
        #expect(counted(isTwice ? .pubReced : .pubAcked) == 59)
        #expect(counted(isTwice ? .qos2Pushed : .qos1Pushed) == 59 * 3)
        #expect(counted(isTwice ? .qos2Confirmed : .qos1Confirmed) == 59 * 3)
        for receiver in receivers {
            #expect(receiver.received.map(\.payload) == numbers(0..<60))
            #expect(receiver.complaints == [])
        }
    }

    @Test(
        "a receiver whose window is smaller than a read gets the rest as it acknowledges",
        arguments: [QoS.atLeastOnce, .exactlyOnce])
    func smallWindow(qos: QoS) {
        let rig = Rig(seed: 29)
        let publisher = RigClient(rig, "publisher")
        let receiver = RigClient(rig, "receiver")
        publisher.connect(to: 0)
        receiver.connect(to: 0) { $0.properties.receiveMaximum = 7 }
        let all = [publisher, receiver]
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        let asked = receiver.subscribe(["a/b"], qos: .exactlyOnce)
        #expect(rig.settle(all) { receiver.responses[asked] != nil })
        receiver.acknowledges = false
        publisher.sendRaw(Self.publishes(.v5, "a/b", qos, 0..<40))
        rest(rig, all)
        #expect(publisher.codes.count == 40)
        #expect(receiver.received.map(\.payload) == numbers(0..<7))
        receiver.acknowledges = true
        var writer = ByteWriter()
        for packetID in 1...7 {
            AckEncoding.write(
                qos == .atLeastOnce ? .puback : .pubrec, .v5, packetID: UInt16(packetID),
                reasonCode: .success, into: &writer)
        }
        receiver.sendRaw(writer.array)
        #expect(rig.settle(all) { receiver.received.count == 40 })
        #expect(receiver.received.map(\.payload) == numbers(0..<40))
        #expect(receiver.complaints == [])
    }

    @Test(
        "a batch goes to other workers as a whole and is acknowledged once all of them have it",
        arguments: [ProtocolVersion.v311, .v5], QoS.allCases)
    func otherWorkers(version: ProtocolVersion, qos: QoS) {
        let rig = Rig(seed: 31)
        let publisher = RigClient(rig, "publisher", version: version)
        // The last receiver uses another protocol version, so it needs its own encoding.
        let receivers = (0..<4).map {
            RigClient(rig, "to-\($0)", version: $0 == 3 ? .v31 : version)
        }
        publisher.connect(to: 0)
        for (index, receiver) in receivers.enumerated() { receiver.connect(to: index % 3) }
        let all = [publisher] + receivers
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        let asked = receivers.map { $0.subscribe(["a/b"], qos: .exactlyOnce) }
        #expect(rig.settle(all) { zip(receivers, asked).allSatisfy { $0.responses[$1] != nil } })
        publisher.sendRaw(Self.publishes(version, "a/b", qos, 0..<1))
        #expect(rig.settle(all) { receivers.allSatisfy { $0.received.count == 1 } })
        let sent = rig.rigWorkers[0].worker.metrics[.deliveriesSent]
        publisher.sendRaw(
            Self.publishes(version, "a/b", qos, 1..<30)
                + Self.publishes(version, "a/c", qos, 30..<32)
                + Self.publishes(version, "a/b", qos, 32..<50))
        #expect(rig.settle(all) { receivers.allSatisfy { $0.received.count == 48 } })
        rest(rig, all)
        for receiver in receivers {
            #expect(receiver.received.map(\.payload) == numbers(0..<30) + numbers(32..<50))
            #expect(receiver.received.allSatisfy { $0.qos == qos })
            #expect(receiver.complaints == [])
        }
        #expect(rig.rigWorkers[0].worker.metrics[.deliveriesSent] - sent == 47 * 2)
        if qos != .atMostOnce { #expect(publisher.codes.count == 50) }
    }

    @Test("a QoS 2 PUBLISH that is repeated within a batch is published once")
    func repeatedIdentifier() {
        let rig = Rig(seed: 30)
        let publisher = RigClient(rig, "publisher")
        let receiver = RigClient(rig, "receiver")
        let all = [publisher, receiver]
        for client in all { client.connect(to: 0) }
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        let asked = receiver.subscribe(["a/b"], qos: .exactlyOnce)
        #expect(rig.settle(all) { receiver.responses[asked] != nil })
        publisher.acknowledges = false
        publisher.sendRaw(
            Self.publishes(.v5, "a/b", .exactlyOnce, 0..<10)
                + Self.publishes(.v5, "a/b", .exactlyOnce, 4..<6)
                + Self.publishes(.v5, "a/b", .exactlyOnce, 10..<15))
        #expect(rig.settle(all) { receiver.received.count >= 15 })
        rest(rig, all)
        #expect(receiver.received.map(\.payload) == numbers(0..<15))
        // A QoS 1 PUBLISH must not use a packet ID that is in use.
        publisher.sendRaw(
            Self.publishes(.v5, "a/b", .atLeastOnce, 20..<23)
                + Self.publishes(.v5, "a/b", .atLeastOnce, 3..<4)
                + Self.publishes(.v5, "a/b", .atLeastOnce, 23..<25))
        #expect(rig.settle(all) { publisher.codes[25] != nil })
        #expect(publisher.codes[4] == .packetIdentifierInUse)
        #expect(receiver.received.map(\.payload) == numbers(0..<15) + numbers(20..<25))
    }

    /// The reasons why a receiver cannot get a plain copy of a batch.
    enum SpecialReceiver: CaseIterable {
        case identifier, noLocal, otherVersion, smallPackets
    }

    @Test(
        "a receiver that needs its own encoding does not affect the other receivers",
        arguments: SpecialReceiver.allCases)
    func peculiarReceiver(kind: SpecialReceiver) {
        let rig = Rig(seed: 27)
        let publisher = RigClient(rig, "publisher", version: .v5)
        let plain = RigClient(rig, "plain", version: .v5)
        let other = RigClient(
            rig, "other", version: kind == .otherVersion ? .v311 : .v5)
        for client in [publisher, plain] { client.connect(to: 0) }
        other.connect(to: 0) { if kind == .smallPackets { $0.properties.maximumPacketSize = 20 } }
        let all = [publisher, plain, other]
        #expect(rig.settle(all) { all.allSatisfy(\.isConnected) })
        var asked = [(plain, plain.subscribe(["a/b"]))]
        asked.append(
            (other, other.subscribe(["a/b"], subscriptionID: kind == .identifier ? 7 : 0)))
        if kind == .noLocal {
            asked.append((publisher, publisher.subscribe(["a/b"], noLocal: true)))
        }
        #expect(rig.settle(all) { asked.allSatisfy { $0.0.responses[$0.1] != nil } })
        publisher.sendRaw(Self.publishes(.v5, "a/b", .atMostOnce, 0..<1))
        #expect(rig.settle(all) { plain.received.count == 1 })
        let long = String(repeating: "x", count: 30)
        publisher.sendRaw(
            Self.publishes(.v5, "a/b", .atMostOnce, 1..<20)
                + Self.publishes(.v5, "a/b", .atMostOnce, 20..<21, payload: long)
                + Self.publishes(.v5, "a/b", .atMostOnce, 21..<30))
        #expect(rig.settle(all) { plain.received.count == 30 })
        #expect(plain.received.map(\.payload) == numbers(0..<20) + [long] + numbers(21..<30))
        #expect(publisher.received.isEmpty)
        let missing = kind == .smallPackets ? [] : [long]
        #expect(other.received.map(\.payload) == numbers(0..<20) + missing + numbers(21..<30))
        #expect(
            other.received.allSatisfy { $0.subscriptionIDs == (kind == .identifier ? [7] : []) })
    }
}
