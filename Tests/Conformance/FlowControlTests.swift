import MQTT
import Testing

/// Receive Maximum, in both directions.
@Suite("Flow control", .waiting)
struct FlowControlTests {
    @Test(
        """
        [MQTT-3.3.4-7] a client that exceeds the server's receive maximum is disconnected with \
        0x93
        """, arguments: Host.all)
    func serverWindowIsKept(host: Host) throws {
        let scene = try Scene(host)
        for isStored in [false, true] {
            let client = scene.client(isStored ? "b" : "a")
            let connack = try client.connect { packet in
                packet.username = Array("narrow/u".utf8)
                packet.properties.sessionExpiryInterval = isStored ? 60 : 0
            }
            #expect(connack.properties.receiveMaximum == 2)
            for packetID in 1...2 as ClosedRange<UInt16> {
                client.sendPublish(scene.topic(), qos: .exactlyOnce, packetID: packetID)
                #expect(try !client.acknowledged(.pubrec, packetID).isFailure)
            }
            // A retransmission does not count as a new message.
            client.sendPublish(scene.topic(), qos: .exactlyOnce, packetID: 1, dup: true)
            #expect(try !client.acknowledged(.pubrec, 1).isFailure)
            client.send(.pubrel, 1)
            #expect(try !client.acknowledged(.pubcomp, 1).isFailure)
            client.sendPublish(scene.topic(), qos: .exactlyOnce, packetID: 3)
            #expect(try !client.acknowledged(.pubrec, 3).isFailure)
            client.sendPublish(scene.topic(), qos: .exactlyOnce, packetID: 4)
            try client.expectRefusal(.receiveMaximumExceeded)
        }
    }

    @Test(
        """
        unfinished exchanges of an earlier connection do not count against the server's receive \
        maximum
        """,
        arguments: Host.all)
    func serverWindowBeginsAnew(host: Host) throws {
        let scene = try Scene(host)
        for first in [1, 3] as [UInt16] {
            let (client, present) = try scene.connectPersistent {
                $0.username = Array("narrow/u".utf8)
            }
            #expect(present == (first > 1))
            for packetID in first...first + 1 {
                client.sendPublish(scene.topic(), qos: .exactlyOnce, packetID: packetID)
                #expect(try !client.acknowledged(.pubrec, packetID).isFailure)
            }
            if first > 1 {
                client.sendPublish(scene.topic(), qos: .exactlyOnce, packetID: 5)
                try client.expectRefusal(.receiveMaximumExceeded)
            }
            client.dropConnection()
        }
    }

    @Test(
        """
        [MQTT-3.3.4-9, MQTT-3.3.4-10, MQTT-4.9.0-1, MQTT-4.9.0-2, MQTT-4.9.0-3] the client's \
        receive maximum limits in-flight messages and delays no other packets
        """, arguments: Host.all, [QoS.atLeastOnce, .exactlyOnce])
    func clientWindowIsKept(host: Host, qos: QoS) throws {
        let scene = try Scene(host)
        let publisher = try scene.connected("p")
        let stored = try scene.connectPersistent("b") { $0.properties.receiveMaximum = 2 }.client
        let clients = [
            try scene.connected("a") { $0.properties.receiveMaximum = 2 }, stored,
        ]
        for client in clients {
            try client.subscribe(scene.topic("t"))
        }
        for number in 0..<5 { try publisher.publish(scene.topic("t"), "\(number)", qos: qos) }
        for client in clients {
            var open = [try client.message(), try client.message()]
            #expect(open.map(\.text) == ["0", "1"])
            try client.expectNothing()
            // The server still processes other packets and responds to them. It may or may not
            // delay QoS 0 messages.
            try client.subscribe(scene.topic("more"))
            client.sendPublish(scene.topic("own"), qos: .atLeastOnce, packetID: 50)
            #expect(try !client.acknowledged(.puback, 50).isFailure)
            try client.expectNothing()
            // Each completed exchange frees one slot in the window.
            for number in 2..<5 {
                try client.finish(open.removeFirst())
                open.append(try client.message())
                #expect(open.last?.text == "\(number)")
                try client.expectNothing()
            }
            for arrival in open { try client.finish(arrival) }
            try client.expectNothing()
        }
    }

    @Test(
        """
        [MQTT-4.9.0-2] a QoS 2 exchange occupies a window slot until PUBCOMP or a PUBREC with an \
        error code
        """, arguments: Host.all)
    func windowCountsUntilPubcomp(host: Host) throws {
        let scene = try Scene(host)
        let publisher = try scene.connected("p")
        for client in [
            try scene.connected("a") { $0.properties.receiveMaximum = 1 },
            try scene.connectPersistent("b") { $0.properties.receiveMaximum = 1 }.client,
        ] {
            try client.subscribe(scene.topic())
            for number in 0..<3 {
                try publisher.publish(scene.topic(), "\(number)", qos: .exactlyOnce)
            }
            let first = try client.message()
            client.send(.pubrec, first.packetID)
            try client.acknowledged(.pubrel, first.packetID)
            try client.expectNothing()
            client.send(.pubcomp, first.packetID)
            let second = try client.message()
            #expect(second.text == "1")
            client.send(.pubrec, second.packetID, .quotaExceeded)
            #expect(try client.receive().text == "2")
            try client.expectNothing()
            try client.unsubscribe(scene.topic())
        }
    }
}
