import Base
import Broker
import MQTT
import Policy
import Simulation
import Testing

@Suite("Contents of the default log")
struct DefaultLogTests {
    private func lines(_ node: RefusalRig) -> [String] {
        node.pass()
        return node.rig.events.filter { $0.level >= .notice }.map(\.logLine)
    }

    private func expectLine(
        _ node: RefusalRig, _ parts: String..., at location: SourceLocation = #_sourceLocation
    ) {
        let lines = lines(node)
        let isLogged = lines.contains { line in parts.allSatisfy { line.contains($0) } }
        #expect(isLogged, "\(parts) not in \(lines)", sourceLocation: location)
    }

    @Test("a health check that sends nothing is not logged, half a CONNECT is")
    func healthCheck() throws {
        let node = try RefusalRig()
        node.rig.fail(try #require(node.rig.connect(to: 0)), "connection reset")
        _ = node.rig.connect(to: 0)
        node.pass()
        node.rig.skip(.seconds(60))
        #expect(lines(node).isEmpty)
        let broken = try #require(RigWire(node.rig))
        broken.send([0x10, 20])
        node.pass()
        node.rig.cut(broken.link)
        expectLine(node, "CHANNEL_ERROR")
    }

    @Test("an oversize packet is logged with client, listener, size and limit")
    func oversize() throws {
        let node = try RefusalRig(["MaxUserPayloadBytes": "1000"])
        let camera = try node.open("camera") { $0.username = Array("anna".utf8) }
        camera.send(ClientPackets.publish("a", [UInt8](repeating: 0, count: 2_000)))
        expectLine(
            node, "client='camera' user='anna' peer=", "listener=rig", "too large: 2007 bytes",
            "MaxUserPayloadBytes=1000")
    }

    @Test("a connection closed by TLS is logged, but a reset by the client is not")
    func transportFailure() throws {
        let node = try RefusalRig()
        node.rig.fail(try node.open("reset").link, "connection reset")
        #expect(lines(node).isEmpty)
        let revoked = try node.open("revoked").link
        node.rig.cut(revoked)
        node.rig.rigWorkers[0].port[revoked.key]?.loss = .refused(EventCause("certificate revoked"))
        expectLine(node, "CLIENT_CHANNEL_ERROR", "client='revoked'", "certificate revoked")
    }

    @Test("a message in flight is logged when a clean session breaks")
    func unconfirmed() throws {
        let node = try RefusalRig()
        let subscriber = try node.subscriber()
        try node.open("publisher").send(ClientPackets.publish("a", [1], qos: .atLeastOnce))
        #expect(subscriber.delivery() != nil)
        node.rig.cut(subscriber.link)
        expectLine(node, "QOS1_PUSH_ERROR", "client='subscriber'")
    }

    @Test("a takeover names the client id")
    func takeover() throws {
        let node = try RefusalRig()
        _ = try (node.open("twin"), node.open("twin"))
        expectLine(node, "KICKED", "client='twin'", "same client id")
    }

    @Test("a failed login names the client id and the user that were tried")
    func failedLogin() throws {
        let node = try RefusalRig {
            $0.authenticator = ClosureAuthenticator { _ in .refused(.badUserOrPassword("wrong")) }
        }
        try #require(RigWire(node.rig)).send(
            ClientPackets.connect(.v5, "pump") { $0.username = Array("anna".utf8) })
        expectLine(node, "UNAUTHENTICATED_CLIENT", "client='pump' user='anna'")
    }

    @Test("a client id that another user holds is refused with the setting that binds it")
    func boundClientID() throws {
        let node = try RefusalRig()
        _ = try node.open("boiler") { $0.username = Array("old".utf8) }
        let other = try #require(RigWire(node.rig))
        other.send(ClientPackets.connect(.v5, "boiler") { $0.username = Array("new".utf8) })
        other.expectResponses(.connack(0x85))
        expectLine(node, "client='boiler' user='new'", "ClientIdBoundToPrincipal=true")
    }

    @Test("[event tenantDerived] a slash in a user name is explained once")
    func derivedTenant() throws {
        let node = try RefusalRig()
        for name in ["one", "two"] {
            _ = try node.open(name) { $0.username = Array("hub.example/\(name)".utf8) }
        }
        expectLine(node, "TENANT_DERIVED tenant=hub.example", "tenancy.fromUsername")
        #expect(lines(node).count == 1)
    }

    @Test("[event subscribeRefused] a refused filter names its limit")
    func subscribeRefused() throws {
        let node = try RefusalRig(["MaxTopicLevels": "2"])
        try node.open("client").send(ClientPackets.subscribe("a/b/c"))
        expectLine(node, "SUBSCRIBE_REFUSED", "filter='a/b/c'", "MaxTopicLevels=2")
    }

    @Test("[event publishRefused] a negative acknowledgement names its limit")
    func publishRefused() throws {
        let node = try RefusalRig(["TotalRetainTopics": "1"])
        let client = try node.open("client")
        client.send(ClientPackets.publish("a", [1], qos: .atLeastOnce, retain: true))
        client.expectResponses(.puback(0x10))
        client.send(ClientPackets.publish("b", [1], qos: .atLeastOnce, retain: true))
        client.expectResponses(.puback(0x97))
        expectLine(node, "PUBLISH_REFUSED", "client='client'", "0x97", "TotalRetainTopics=1")
    }

    @Test(
        "[event storedDropped] every message that an ending session loses is counted",
        arguments: [true, false])
    func discarded(expires: Bool) throws {
        let node = try RefusalRig()
        let device = try node.subscriber("device") { $0.properties.sessionExpiryInterval = 600 }
        device.send([0xE0, 0])
        node.pass()
        let publisher = try node.open("publisher")
        for _ in 0..<3 {
            publisher.send(ClientPackets.publish("a", [1], qos: .atLeastOnce))
            publisher.expectResponses(.puback(0))
        }
        if expires { node.rig.skip(.seconds(601)) } else { _ = try node.open("device") }
        let kind = expires ? "SESSION_EXPIRED" : "STORED_DROPPED"
        expectLine(node, kind, "client='device'", "dropCount=3")
        #expect(node.drops(.sessionClosed) == 3)
    }
}
