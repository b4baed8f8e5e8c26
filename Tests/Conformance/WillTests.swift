import MQTT
import TestKit
import Testing

/// Will messages, which the server publishes for clients that have disconnected.
@Suite("Wills", .waiting)
struct WillTests {
    static let versions: [ProtocolVersion] = [.v5, .v311]

    private func will(
        _ topic: String, _ text: String, qos: QoS = .atLeastOnce, retain: Bool = false,
        delay: UInt32 = 0
    ) -> WillMessage {
        var will = WillMessage(
            topic: Array(topic.utf8), payload: Array(text.utf8), qos: qos, retain: retain)
        will.delayInterval = delay
        return will
    }

    private func watcher(_ scene: borrowing Scene) throws -> ScriptedClient {
        let watcher = try scene.connected("watcher")
        try watcher.subscribe(scene.topic(), asPublished: true)
        try watcher.expectNothing()
        return watcher
    }

    @Test(
        """
        [MQTT-3.1.2-7, MQTT-3.1.2-8, MQTT-3.1.2-14] [v3 MQTT-3.1.2-8, MQTT-3.1.2-16] the will is \
        published when the connection breaks, at its QoS, not retained
        """, arguments: Host.all, versions)
    func willIsPublished(host: Host, version: ProtocolVersion) throws {
        let scene = try Scene(host)
        let watcher = try watcher(scene)
        for qos in QoS.allCases {
            let client = try scene.connected("a", version) {
                $0.will = will(scene.topic(), "gone \(qos)", qos: qos)
            }
            client.dropConnection()
            let arrival = try watcher.receive()
            #expect(arrival.text == "gone \(qos)")
            #expect(arrival.qos == qos)
            #expect(!arrival.retain)
        }
        let late = try scene.connected("late")
        try late.subscribe(scene.topic())
        try late.expectNothing()
    }

    @Test(
        """
        [MQTT-3.14.4-3, MQTT-3.1.2-10] [v3 MQTT-3.14.4-3, MQTT-3.1.2-10] DISCONNECT discards the \
        will
        """, arguments: Host.all, versions)
    func disconnectDiscardsWill(host: Host, version: ProtocolVersion) throws {
        let scene = try Scene(host)
        let watcher = try watcher(scene)
        let first = try scene.connected("a", version) {
            $0.will = will(scene.topic(), "discarded")
        }
        try first.disconnect()
        let second = try scene.connected("a", version) { $0.will = will(scene.topic(), "next") }
        second.dropConnection()
        #expect(try watcher.receive().text == "next")
    }

    @Test(
        """
        [MQTT-3.1.2-10] [v3 MQTT-3.1.2-10] DISCONNECT discards the will, even if the client closes \
        with unread messages or reconnects immediately
        """, arguments: Host.realTime, versions)
    func lastWordIsHeard(host: Host, version: ProtocolVersion) throws {
        let scene = try Scene(host)
        let watcher = try watcher(scene)
        let publisher = try scene.connected("publisher")
        let text = String(repeating: "x", count: 2_000)
        for _ in 1...10 {
            let client = try scene.connected("a", version) {
                $0.will = will(scene.topic(), "discarded")
            }
            try client.subscribe(scene.topic("flood"))
            for _ in 1...50 { try publisher.publish(scene.topic("flood"), text, qos: .atMostOnce) }
            client.send(bytes("E0 00"))
            client.dropConnection()
        }
        let last = try scene.connected("a", version) { $0.will = will(scene.topic(), "next") }
        last.dropConnection()
        #expect(try watcher.receive().text == "next")
    }

    @Test(
        """
        [MQTT-3.1.2-10] [v3 MQTT-3.1.2-10, MQTT-3.1.2-12] a will is published once; a connection \
        without one publishes none
        """, arguments: Host.all, versions)
    func willIsPublishedOnce(host: Host, version: ProtocolVersion) throws {
        let scene = try Scene(host)
        let watcher = try watcher(scene)
        let (first, _) = try scene.connectPersistent("a", version) {
            $0.will = will(scene.topic(), "once")
        }
        first.dropConnection()
        #expect(try watcher.receive().text == "once")
        // The resumed session has no will of its own, and the old will was already published.
        try scene.connectPersistent("a", version).client.dropConnection()
        let (third, _) = try scene.connectPersistent("a", version) {
            $0.will = will(scene.topic(), "third")
        }
        third.dropConnection()
        #expect(try watcher.receive().text == "third")
    }

    @Test(
        """
        DISCONNECT with an expiry interval discards the will, even if persistent sessions are \
        disabled
        """, arguments: Host.all)
    func expiryWithoutSession(host: Host) throws {
        let scene = try Scene(host)
        let user = Array("transient/u".utf8)
        let watcher = try scene.connected("watcher") { $0.username = user }
        try watcher.subscribe(scene.topic())
        let first = try scene.connected("a", expiry: 3_600) {
            $0.username = user
            $0.will = will(scene.topic(), "discarded")
        }
        try first.disconnect(expiry: 60)
        let second = try scene.connected("a") {
            $0.username = user
            $0.will = will(scene.topic(), "next")
        }
        second.dropConnection()
        #expect(try watcher.receive().text == "next")
    }

    @Test(
        "[MQTT-3.1.2-8, MQTT-3.14.2-1] DISCONNECT with 0x04 publishes the will",
        arguments: Host.all)
    func disconnectWithWill(host: Host) throws {
        let scene = try Scene(host)
        let watcher = try watcher(scene)
        let client = try scene.connected { $0.will = will(scene.topic(), "wanted") }
        try client.disconnect(.disconnectWithWillMessage)
        #expect(try watcher.receive().text == "wanted")
    }

    @Test(
        """
        [MQTT-3.1.2-8] [v3 MQTT-3.1.2-8] the will is published when the server closes the \
        connection for a protocol error
        """, arguments: Host.all, versions)
    func willAfterProtocolError(host: Host, version: ProtocolVersion) throws {
        let scene = try Scene(host)
        let watcher = try watcher(scene)
        let client = try scene.connected("a", version) {
            $0.will = will(scene.topic(), "misbehaved")
        }
        client.send(bytes("F7 00"))
        #expect(try watcher.receive().text == "misbehaved")
    }

    @Test(
        "[MQTT-3.1.2-8] [v3 MQTT-3.1.2-8] the will is published when the session is taken over",
        arguments: Host.all, versions)
    func willAfterTakeover(host: Host, version: ProtocolVersion) throws {
        let scene = try Scene(host)
        let watcher = try watcher(scene)
        let first = try scene.connected("a", version) { $0.will = will(scene.topic(), "first") }
        let second = try scene.connected("a", version)
        try first.expectRefusal(.sessionTakenOver)
        #expect(try watcher.receive().text == "first")
        try second.disconnect()
        try watcher.expectNothing()
    }

    // MARK: Delay

    @Test("[MQTT-3.1.2-8] a will is published after its delay interval", arguments: Host.realTime)
    func willWaits(host: Host) throws {
        let scene = try Scene(host)
        let watcher = try watcher(scene)
        let (client, _) = try scene.connectPersistent {
            $0.will = will(scene.topic(), "later", delay: 1)
        }
        let silenceEnd = ContinuousClock.now + .milliseconds(700)
        client.dropConnection()
        #expect(watcher.isSilent(for: max(silenceEnd - .now, .zero)))
        #expect(try watcher.receive().text == "later")
    }

    @Test(
        "[MQTT-3.1.2-8] a delayed will is published early if its session ends",
        arguments: Host.all)
    func willComesWithEndOfSession(host: Host) throws {
        let scene = try Scene(host)
        let watcher = try watcher(scene)
        let client = try scene.connected {
            $0.will = will(scene.topic(), "session ended", delay: 3_600)
        }
        client.dropConnection()
        #expect(try watcher.receive().text == "session ended")
        let expiring = try scene.connected("b", expiry: 1) {
            $0.will = will(scene.topic(), "session expired", delay: 3_600)
        }
        expiring.dropConnection()
        #expect(try watcher.receive().text == "session expired")
    }

    @Test(
        "[MQTT-3.1.3-9] resuming the session within the will delay cancels the will",
        arguments: Host.realTime)
    func resumeCancelsWill(host: Host) throws {
        let scene = try Scene(host)
        let watcher = try watcher(scene)
        let (first, _) = try scene.connectPersistent {
            $0.will = will(scene.topic(), "cancelled", delay: 3)
        }
        first.dropConnection()
        let (second, present) = try scene.connectPersistent()
        #expect(present)
        #expect(watcher.isSilent(for: .milliseconds(3_700)))
        try second.disconnect()
        try watcher.expectNothing()
    }

    @Test(
        """
        [MQTT-3.1.3-10] the will is published with its properties, user properties in order
        """, arguments: Host.all)
    func willHasProperties(host: Host) throws {
        let scene = try Scene(host)
        let watcher = try watcher(scene)
        let client = try scene.connected { packet in
            var message = will(scene.topic(), "text")
            message.messageExpiry = 1_000
            message.payloadFormat = 1
            message.forwardedProperties = bytes(
                """
                01 01 03 ('text/plain') 08 ('answers') 09 (00FF)
                26 ('b') ('1') 26 ('a') ('2') 26 ('b') ('3')
                """)
            packet.will = message
        }
        client.dropConnection()
        let arrival = try watcher.receive()
        #expect(arrival.userProperties == ["b=1", "a=2", "b=3"])
        #expect(arrival.payloadFormat == 1)
        #expect(arrival.contentType == "text/plain")
        #expect(arrival.responseTopic == "answers")
        #expect(arrival.correlation == [0x00, 0xFF])
        #expect((arrival.expiry ?? 0) > 900)
    }
}
