import Base
import Broker
import MQTT
import NodeSetup
import Simulation
import Testing

/// Tests queue limits, and that every message a receiver does not get is counted under its drop
/// reason.
@Suite("Dropped messages")
struct DropTests {
    private func stored(_ packet: inout ConnectPacket) {
        packet.cleanStart = false
        packet.properties.sessionExpiryInterval = 600
    }

    private func publish(_ wire: RigWire, _ payload: [UInt8], qos: QoS = .atLeastOnce) {
        wire.send(ClientPackets.publish("a", payload, qos: qos, packetID: UInt16(payload[0])))
    }

    @Test(
        """
        [refusal Q01] a full queue drops the newest or the oldest message, according to the \
        tenant's policy
        """,
        arguments: [("dropNewest", [2, 3]), ("dropOldest", [4, 5])] as [(String, [UInt8])])
    func overflow(policy: String, kept: [UInt8]) throws {
        for isStored in [false, true] {
            let node = try RefusalRig(["SlowConsumerPolicy": policy, "SessionInboxSize": "2"])
            let receiver = try node.subscriber {
                $0.properties.receiveMaximum = 1
                if isStored { stored(&$0) }
            }
            let publisher = try node.open("publisher")
            for number in 1...5 as ClosedRange<UInt8> {
                publish(publisher, [number])
                publisher.expectResponses(.puback(0))
            }
            var got: [UInt8] = []
            while got.count < 3, let delivery = receiver.delivery() {
                got += delivery.payload
                receiver.send([0x40, 2] + delivery.packetID)
            }
            // A persistent session's queue also holds the messages in flight.
            if !isStored { #expect(got == [1] + kept) }
            #expect(node.drops(.overflow) == (isStored ? 3 : 2), "stored: \(isStored)")
        }
    }

    @Test("[refusal D12] a full queue closes the connection under the disconnect policy")
    func slowConsumerEnds() throws {
        let node = try RefusalRig(["SlowConsumerPolicy": "disconnect", "SessionInboxSize": "2"])
        let newer = try node.subscriber("newer") { $0.properties.receiveMaximum = 1 }
        let publisher = try node.open("publisher")
        for number in 1...4 as ClosedRange<UInt8> { publish(publisher, [number]) }
        publisher.expectResponses(.puback(0), .puback(0), .puback(0), .puback(0))
        newer.expectResponses(.disconnect(0x97), .closed)
        #expect(node.drops(.overflow) == 1)
    }

    @Test("[refusal D12] a full queue closes a 3.1.1 connection without sending DISCONNECT")
    func olderSlowConsumerEnds() throws {
        let node = try RefusalRig([
            "SlowConsumerPolicy": "disconnect", "SessionInboxSize": "2", "MaxSendWindow": "1",
            "MinSendPerSec": "1",
        ])
        let older = try node.subscriber("older", .v311)
        let publisher = try node.open("publisher")
        for number in 1...4 as ClosedRange<UInt8> { publish(publisher, [number]) }
        older.expectResponses(.closed)
    }

    @Test("[refusal Q02] a message that expires before its delivery begins is dropped")
    func expired() throws {
        let node = try RefusalRig()
        let receiver = try node.subscriber { $0.properties.receiveMaximum = 1 }
        let publisher = try node.open("publisher")
        publish(publisher, [1])
        publish(publisher, [2])
        publisher.send(
            ClientPackets.packet(0x32, ClientPackets.text("a") + [0, 3, 5, 2, 0, 0, 0, 1, 3]))
        publisher.expectResponses(.puback(0), .puback(0), .puback(0))
        node.rig.skip(.seconds(5))
        var got: [UInt8] = []
        while got.count < 2, let delivery = receiver.delivery() {
            got += delivery.payload
            receiver.send([0x40, 2] + delivery.packetID)
        }
        publish(publisher, [4])
        #expect(receiver.delivery()?.payload == [4])
        #expect(got == [1, 2])
        #expect(node.drops(.expired) == 1)
    }

    @Test("[refusal Q02] a sent QoS 1 message that expires before it is resent is dropped")
    func expiredSinceSent() throws {
        let node = try RefusalRig()
        let receiver = try node.subscriber("receiver", change: stored)
        let publisher = try node.open("publisher")
        publisher.send(
            ClientPackets.packet(0x32, ClientPackets.text("a") + [0, 3, 5, 2, 0, 0, 0, 1, 3]))
        publisher.expectResponses(.puback(0))
        #expect(receiver.delivery()?.payload == [3])
        receiver.send([0xE0, 0])
        receiver.expectResponses(.closed)
        node.rig.skip(.seconds(5))
        node.pass()
        let again = try node.open("receiver", change: stored)
        publish(publisher, [4])
        #expect(again.delivery()?.payload == [4])
        #expect(node.drops(.expired) == 1)
    }

    @Test(
        """
        [refusal Q05] QoS 0 for an offline persistent session is dropped, unless the tenant queues \
        it
        """)
    func offline() throws {
        for queues in [false, true] {
            let node = try RefusalRig(["QueueQoS0Offline": "\(queues)"])
            let receiver = try node.subscriber("receiver", change: stored)
            let publisher = try node.open("publisher")
            receiver.send([0xE0, 0])
            receiver.expectResponses(.closed)
            node.pass()
            publish(publisher, [1], qos: .atMostOnce)
            node.pass()
            #expect(node.drops(.offlineQoS0) == (queues ? 0 : 1))
            let again = try node.open("receiver", change: stored)
            publish(publisher, [2], qos: .atMostOnce)
            #expect(again.delivery()?.payload == [queues ? 1 : 2])
        }
    }

    @Test("[refusal Q06] for a client that does not read, QoS 0 is dropped and QoS 1 waits")
    func slowConsumer() throws {
        let node = try RefusalRig()
        let receiver = try node.subscriber()
        let publisher = try node.open("publisher")
        let large = [UInt8](repeating: 7, count: 120_000)
        for _ in 0..<60 {
            publish(publisher, large, qos: .atMostOnce)
            node.pass(1)
        }
        node.pass()
        let dropped = node.drops(.slowConsumer)
        #expect(dropped > 5 && dropped < 40)
        publish(publisher, [9])
        publisher.expectResponses(.puback(0))
        var got: [[UInt8]] = []
        while got.last != [9], let delivery = receiver.delivery() { got.append(delivery.payload) }
        #expect(got.count == 60 - dropped + 1)
    }

    @Test("[refusal Q07, P20] a full mailbox to another loop drops only QoS 0")
    func mailboxFull() throws {
        let node = try RefusalRig(workers: 2)
        let receiver = try node.subscriber("receiver", to: 1)
        let publisher = try node.open("publisher")
        publish(publisher, [1])
        publisher.expectResponses(.puback(0))
        #expect(receiver.delivery()?.payload == [1])
        node.rig.rigWorkers[0].port.backlog = WorkerLimits.crowdedBytes + 1
        publish(publisher, [2], qos: .atMostOnce)
        publish(publisher, [3])
        publisher.expectResponses(.puback(0))
        #expect(receiver.delivery()?.payload == [3])
        #expect(node.drops(.mailboxFull) == 1)
        node.rig.rigWorkers[0].port.backlog = 0
        publish(publisher, [4], qos: .atMostOnce)
        #expect(receiver.delivery()?.payload == [4])
    }

    @Test("[refusal Q07] a full mailbox to a persistent session's inbox drops only QoS 0")
    func inboxMailboxFull() throws {
        let node = try RefusalRig(["QueueQoS0Offline": "false"])
        let receiver = try node.subscriber("receiver", change: stored)
        let publisher = try node.open("publisher")
        node.rig.rigWorkers[0].port.backlog = WorkerLimits.crowdedBytes + 1
        publish(publisher, [2], qos: .atMostOnce)
        publish(publisher, [3])
        publisher.expectResponses(.puback(0))
        #expect(receiver.delivery()?.payload == [3])
        #expect(node.drops(.mailboxFull) == 1)
        node.rig.rigWorkers[0].port.backlog = 0
        publish(publisher, [4], qos: .atMostOnce)
        #expect(receiver.delivery()?.payload == [4])
    }

    @Test(
        "[refusal Q07] mail written for an inbox in the same turn counts towards the mailbox limit")
    func inboxMailOfOneTurn() throws {
        let node = try RefusalRig(["QueueQoS0Offline": "false"])
        let receiver = try node.subscriber("receiver", change: stored)
        let publisher = try node.open("publisher")
        node.rig.rigWorkers[0].port.backlog = WorkerLimits.crowdedBytes - 2_000
        let payload = [UInt8](repeating: 1, count: 1_500)
        for _ in 0..<10 { publish(publisher, payload, qos: .atMostOnce) }
        node.pass()
        receiver.read()
        var received = 0
        while receiver.waitingDelivery() != nil { received += 1 }
        let dropped = node.drops(.mailboxFull)
        #expect(dropped > 0 && dropped < 10)
        #expect(received == 10 - dropped)
    }

    @Test("[refusal Q11] messages queued for a session that ends are counted as dropped")
    func sessionClosed() throws {
        let node = try RefusalRig()
        let receiver = try node.subscriber { $0.properties.receiveMaximum = 1 }
        let publisher = try node.open("publisher")
        for number in 1...4 as ClosedRange<UInt8> { publish(publisher, [number]) }
        publisher.expectResponses(.puback(0), .puback(0), .puback(0), .puback(0))
        receiver.send([0xE0, 0])
        receiver.expectResponses(.closed)
        #expect(node.drops(.sessionClosed) == 4, "three queued, and one unconfirmed")
    }

    @Test(
        """
        [refusal Q12] [attack 16] a will is dropped if its owner may no longer publish it when it \
        is due
        """)
    func willDenied() throws {
        let rules = { (verb: String) in try RigStage.table("\(verb) publish w\ndefault allow") }
        let authoriser = FileAuthoriser(try rules("allow"))
        let node = try RefusalRig { $0.authoriser = authoriser }
        let observer = try node.open("observer")
        observer.send(ClientPackets.subscribe("w"))
        observer.expectResponses(.suback([0]))
        for isAllowed in [true, false] {
            let owner = try node.open("owner-\(isAllowed)") {
                $0.will = WillMessage(
                    topic: Array("w".utf8), payload: [isAllowed ? 1 : 0], qos: .atMostOnce,
                    retain: false)
            }
            if !isAllowed { authoriser.reload(try rules("deny")) }
            node.pass()
            node.rig.cut(owner.link)
            node.pass()
        }
        #expect(observer.delivery()?.payload == [1])
        observer.send([0xC0, 0])
        #expect(observer.next() == [0xD0, 0], "the second will must not be published")
        #expect(node.drops(.noPubPermission) == 1)
    }

    @Test("[refusal C34] a will on a reserved topic is dropped, and the connection is accepted")
    func reservedWill() throws {
        let node = try RefusalRig()
        let observer = try node.open("observer")
        observer.send(ClientPackets.subscribe("$SYS/#"))
        observer.expectResponses(.suback([0]))
        for version in [ProtocolVersion.v5, .v311] {
            let bridge = try node.open("bridge", version) {
                $0.will = WillMessage(
                    topic: Array("$SYS/broker/connection/another/state".utf8), payload: [0x30],
                    qos: .atLeastOnce, retain: true)
            }
            node.rig.cut(bridge.link)
            node.pass()
        }
        observer.send([0xC0, 0])
        #expect(observer.next() == [0xD0, 0], "no will must be published")
        #expect(node.drops(.invalidTopic) == 2)
    }

    @Test("[refusal Q13] wills are suppressed at a graceful shutdown if the tenant sets that")
    func willSuppressed() throws {
        for isOff in [true, false] {
            let node = try RefusalRig(["NoLWTWhenServerShuttingDown": "\(isOff)"])
            let owner = try node.open("owner") {
                $0.will = WillMessage(
                    topic: Array("w".utf8), payload: [1], qos: .atMostOnce, retain: false)
            }
            node.rig.rigWorkers[0].worker.drain()
            owner.expectResponses(.disconnect(0x8B), .closed)
            #expect(node.drops(.willSuppressed) == (isOff ? 1 : 0))
        }
    }

    @Test("[refusal A05] a message that a receiver rejects is counted and goes to no other member")
    func receiverRefuses() throws {
        let node = try RefusalRig()
        let first = try node.open("first")
        first.send(ClientPackets.subscribe("$share/g/a", qos: .exactlyOnce))
        first.expectResponses(.suback([2]))
        let second = try node.open("second")
        second.send(ClientPackets.subscribe("$share/g/a", qos: .exactlyOnce))
        second.expectResponses(.suback([2]))
        let publisher = try node.open("publisher")
        for qos in [QoS.atLeastOnce, .exactlyOnce] {
            publish(publisher, [qos.rawValue], qos: qos)
            publish(publisher, [qos.rawValue + 8], qos: qos)
        }
        node.pass()
        for receiver in [first, second] {
            for type in [0x40, 0x50] as [UInt8] {
                let delivery = try #require(receiver.delivery())
                receiver.send([type, 3] + delivery.packetID + [0x97])
            }
        }
        node.pass(40)
        #expect(node.drops(.receiverRefused) == 4)
        for receiver in [first, second] {
            receiver.send([0xC0, 0])
            #expect(receiver.next() == [0xD0, 0])
        }
    }

    @Test("[refusal P18] QoS 2 publishes are rejected when a persistent publisher's outbox is full")
    func outboxFull() throws {
        let node = try RefusalRig(["ReceivingMaximum": "8000"])
        let publisher = try node.open("publisher", change: stored)
        let older = try node.open("older", .v311) { $0.cleanStart = false }
        for number in 1...4_200 as ClosedRange<UInt16> {
            publisher.send(ClientPackets.publish("a", qos: .exactlyOnce, packetID: number))
        }
        var responses: [HostileRow.Response?] = []
        for _ in 0..<4_200 { responses.append(HostileRow.respond(publisher, .v5)) }
        let refused = responses.count { $0 == .pubrec(0x97) }
        #expect(refused > 0 && refused < 4_200 - 4_000)
        #expect(responses.count { $0 == .pubrec(0) } == 4_200 - refused)
        var all: [UInt8] = []
        for number in 1...4_200 as ClosedRange<UInt16> {
            all += ClientPackets.publish("a", qos: .exactlyOnce, version: .v311, packetID: number)
        }
        older.send(all)
        while let packet = older.next() { #expect(packet[0] == 0x50) }
    }

    @Test("a persistent publisher that is faster than its outbox is slowed, not rejected")
    func fastPublisher() throws {
        let node = try RefusalRig(["ReceivingMaximum": "200"])
        let publisher = try node.open("publisher", change: stored)
        let packetIDs = 1...200 as ClosedRange<UInt16>
        var refused = 0
        for _ in 0..<50 {
            publisher.send(
                packetIDs.flatMap { ClientPackets.publish("a", qos: .exactlyOnce, packetID: $0) })
            refused += packetIDs.count { _ in HostileRow.respond(publisher, .v5) != .pubrec(0) }
            publisher.send(packetIDs.flatMap { ClientPackets.packet(0x62, [0, UInt8($0)]) })
            refused += packetIDs.count { _ in HostileRow.respond(publisher, .v5) != .pubcomp(0) }
        }
        #expect(refused == 0)
    }

    @Test("a persistent session whose backlog exceeds its credit is granted more")
    func beyondCredit() throws {
        let node = try RefusalRig()
        let receiver = try node.subscriber("receiver", change: stored)
        receiver.send([0xE0, 0])
        receiver.expectResponses(.closed)
        let publisher = try node.open("publisher")
        // Byte credit: the last message of the first grant exceeds the credit.
        for number in 1...60 as ClosedRange<UInt8> {
            publish(publisher, [number] + [UInt8](repeating: 7, count: 50_000))
            publisher.expectResponses(.puback(0))
        }
        let again = try node.open("receiver", change: stored)
        var got: [UInt8] = []
        for _ in 0..<200 where got.count < 60 {
            node.pass(3)
            var acknowledgements: [UInt8] = []
            again.read()
            while let delivery = again.waitingDelivery() {
                got.append(delivery.payload[0])
                acknowledgements += [0x40, 2] + delivery.packetID
            }
            if !acknowledgements.isEmpty { again.send(acknowledgements) }
        }
        #expect(got == Array(1...60))
        // Message credit: QoS 0 is pushed without credit.
        for _ in 0..<3_000 { publish(publisher, [1], qos: .atMostOnce) }
        publish(publisher, [2])
        publisher.expectResponses(.puback(0))
        got = []
        while got.last != 2, let delivery = again.delivery() { got += delivery.payload }
        #expect(got.count == 3_001 && got.last == 2)
    }

    @Test("a stalled client recovers after more messages were dropped than there are packet IDs")
    func farBehind() throws {
        let node = try RefusalRig([
            "SlowConsumerPolicy": "dropOldest", "SessionInboxSize": "2", "ReceivingMaximum": "8000",
        ])
        let receiver = try node.subscriber {
            $0.properties.receiveMaximum = 3
            stored(&$0)
        }
        let publisher = try node.open("publisher")
        var thousand: [UInt8] = []
        for number in 1...1_000 as ClosedRange<UInt16> {
            thousand += ClientPackets.publish("a", [7], qos: .atLeastOnce, packetID: number)
        }
        for _ in 0..<66 {
            publisher.send(thousand)
            let responses = (0..<1_000).map { _ in HostileRow.respond(publisher, .v5) }
            #expect(responses.allSatisfy { $0 == .puback(0) })
        }
        for number in [8, 9] as [UInt8] {
            publish(publisher, [number])
            publisher.expectResponses(.puback(0))
        }
        // Acknowledging the first two makes room for messages whose sequence numbers are far beyond
        // the third's.
        for _ in 0..<3 {
            let delivery = try #require(receiver.delivery())
            #expect(delivery.payload == [7])
            receiver.send([0x40, 2] + delivery.packetID)
            node.pass()
        }
        #expect(receiver.delivery()?.payload == [8])
        #expect(receiver.delivery()?.payload == [9])
    }

    @Test("[refusal Q06] QoS 0 is dropped for a persistent session whose bandwidth is used up")
    func heldBack() throws {
        let node = try RefusalRig(["OutBoundBandWidth": "1"])
        let receiver = try node.subscriber(change: stored)
        let publisher = try node.open("publisher")
        publish(publisher, [UInt8](repeating: 7, count: 50_000), qos: .atMostOnce)
        #expect(receiver.delivery()?.payload.count == 50_000)
        for _ in 0..<5_000 { publish(publisher, [1], qos: .atMostOnce) }
        publish(publisher, [2])
        publisher.expectResponses(.puback(0))
        node.pass()
        #expect(node.drops(.slowConsumer) == 5_000 - WorkerLimits.pushWaitingMessages)
    }

    @Test("[refusal S13] a shared group rejects members above its limit")
    func groupFull() throws {
        let node = try RefusalRig(["MaxSharedGroupMembers": "2"])
        for (number, version) in [ProtocolVersion.v5, .v311, .v5, .v311].enumerated() {
            let wire = try node.open("member-\(number)", version)
            wire.send(ClientPackets.subscribe("$share/g/a", qos: .atLeastOnce, version: version))
            wire.expectResponses(.suback([number < 2 ? 1 : version == .v5 ? 0x97 : 0x80]))
        }
    }

    @Test("a persistent session that a full group rejected does not become a member later")
    func refusedByFullGroup() throws {
        let node = try RefusalRig(["MaxSharedGroupMembers": "1"])
        let member = try node.open("member")
        member.send(ClientPackets.subscribe("$share/g/a", qos: .atLeastOnce))
        member.expectResponses(.suback([1]))
        let refused = try node.open("refused", change: stored)
        refused.send(ClientPackets.subscribe("$share/g/a", qos: .atLeastOnce))
        refused.expectResponses(.suback([0x97]))
        // Allow time for any retry.
        node.rig.skip(.seconds(1))
        node.pass()
        member.send([0xE0, 0])
        member.expectResponses(.closed)
        node.pass()
        let publisher = try node.open("publisher")
        publish(publisher, [1])
        publisher.expectResponses(.puback(0x10))
        refused.send(ClientPackets.packet(0xA2, [0, 2, 0] + ClientPackets.text("$share/g/a")))
        refused.expectResponses(.unsuback([0x11]))
    }

    @Test(
        """
        a persistent session can subscribe to a thousand filters in one packet on every connection
        """)
    func manyFilters() throws {
        let node = try RefusalRig()
        let entries = (0..<1_000).flatMap { ClientPackets.text("f/\($0)") + [1] as [UInt8] }
        for _ in 0..<2 {
            let wire = try node.open("home", change: stored)
            wire.send(ClientPackets.packet(0x82, [0, 1, 0] + entries))
            let suback = try #require(wire.next())
            #expect(suback[0] == 0x90)
            #expect(suback.suffix(1_000).allSatisfy { $0 == 1 })
            wire.send([0xE0, 0])
            wire.expectResponses(.closed)
            node.pass()
        }
    }

    @Test(
        """
        [refusal D21] a response that exceeds the client's packet size even without properties \
        closes the connection
        """)
    func respondToTooLarge() throws {
        let node = try RefusalRig()
        let wire = try node.open("small") { $0.properties.maximumPacketSize = 60 }
        let entries = (0..<60).flatMap { ClientPackets.text("f/\($0)") + [0] as [UInt8] }
        wire.send(ClientPackets.packet(0x82, [0, 1, 0] + entries))
        wire.expectResponses(.disconnect(0x83), .closed)
    }
}
