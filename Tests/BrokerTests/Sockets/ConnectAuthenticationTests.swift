import Base
import Broker
import MQTT
import Policy
import TestKit
import Testing

/// Tests which clients may connect, by authenticator and client ID, over real sockets.
@Suite("Connection authentication", .serialized)
struct ConnectAuthenticationTests {
    private func gate() throws -> ServingNode {
        try ServingNode { $0.authenticator = GateAuthenticator() }
    }

    private func named(_ user: String) -> (inout ConnectPacket) -> Void {
        { $0.username = Array(user.utf8) }
    }

    private func stepping(_ word: String) -> (inout ConnectPacket) -> Void {
        {
            $0.properties.authenticationMethod = Array(GateAuthenticator.method.utf8)
            $0.properties.authenticationData = Array(word.utf8)
        }
    }

    private func auth(
        _ code: UInt8, _ word: String, method: String = GateAuthenticator.method
    ) -> [UInt8] {
        let properties = [0x15] + ClientPackets.text(method) + [0x16] + ClientPackets.text(word)
        return ClientPackets.packet(0xF0, [code] + ClientPackets.measured(properties))
    }

    @Test(
        """
        [refusal C11] a wrong password and [refusal C14] an authenticator failure reject the \
        CONNECT
        """)
    func refusals() throws {
        let node = try gate()
        let rows: [(String, UInt8, UInt8)] = [("wrong", 0x86, 4), ("broken", 0x88, 3)]
        for (user, newer, older) in rows {
            let first = node.open(.v5, "client", change: named(user))
            #expect(first.connack == .connack(newer))
            first.client.expectServerResponses(.closed)
            let second = node.open(.v311, "client", change: named(user))
            #expect(second.connack == .connack(older))
            second.client.expectServerResponses(.closed, version: .v311)
        }
        node.checkThatOthersAreServed()
        node.checkThatDescriptorsReturn()
    }

    @Test("a login is cancelled when its client closes, unless packets wait behind its CONNECT")
    func cancellation() throws {
        let authenticator = HoldingAuthenticator()
        let node = try ServingNode { $0.authenticator = authenticator }
        let (subscriber, _) = node.open(.v5, "subscriber")
        subscriber.send(ClientPackets.subscribe("a"))
        #expect(subscriber.next()?.first == 0x90)
        for (count, rest) in [(1, ClientPackets.publish("a")), (2, [])] {
            let client = WireClient(port: node.port)
            client.send(ClientPackets.connect(.v5, "c\(count)", change: named("held")) + rest)
            #expect(Patience.waits { authenticator.logins.withLock { $0.count } == count })
            client.endSending()
        }
        let logins = authenticator.logins.withLock { $0 }
        #expect(Patience.waits { logins[1].cancellation?.isCancelled == true })
        #expect(logins[0].cancellation?.isCancelled == false)
        logins[0].complete(.accepted(Principal(tenant: .standard, user: "held")))
        #expect(subscriber.next()?.first == 0x30)
    }

    @Test("[refusal C14] CONNECT is rejected if the authenticator does not respond in time")
    func silentAuthenticator() throws {
        let node = try ServingNode {
            $0.authenticator = GateAuthenticator()
            $0.listeners[0].connectTimeout = .milliseconds(1_500)
        }
        #expect(node.open(.v5, "a", change: named("silent")).connack == .connack(0x88))
        #expect(node.open(.v311, "b", change: named("silent")).connack == .connack(0x03))
        // A client that does not send its next authentication step is closed without a response.
        let (slow, challenge) = node.open(.v5, "c", change: stepping("go on"))
        #expect(challenge == .auth(0x18))
        slow.expectServerResponses(.closed)
        node.checkThatOthersAreServed()
        node.checkThatDescriptorsReturn()
    }

    @Test(
        """
        [refusal C16, C17] enhanced authentication is rejected if it fails or is interrupted by \
        another packet
        """)
    func enhanced() throws {
        let node = try gate()
        let (refused, response) = node.open(.v5, "client", change: stepping("no"))
        #expect(response == .connack(0x87))
        refused.expectServerResponses(.closed)
        let (late, challenge) = node.open(.v5, "client", change: stepping("go on"))
        #expect(challenge == .auth(0x18))
        late.send(auth(0x18, "no"))
        late.expectServerResponses(.connack(0x87), .closed)
        for packet in [[0xC0, 0], ClientPackets.publish("a"), ClientPackets.subscribe("a")] {
            let (client, _) = node.open(.v5, "client", change: stepping("go on"))
            client.send(packet)
            client.expectServerResponses(.connack(0x82), .closed)
        }
        let (client, _) = node.open(.v5, "client", change: stepping("go on"))
        client.send(auth(0x18, "yes"))
        client.expectServerResponses(.connack(0))
        node.checkThatOthersAreServed()
    }

    @Test(
        """
        [refusal D18] [attack 36] re-authentication with another method, another user or wrong \
        data disconnects the client
        """)
    func reauthentication() throws {
        let node = try gate()
        let rows: [([UInt8], UInt8)] = [
            (auth(0x19, "x", method: "other"), 0x82), (auth(0x19, "be somebody else"), 0x87),
            (auth(0x19, "no"), 0x87), (auth(0x19, "wrong"), 0x87), (auth(0x18, "yes"), 0x82),
        ]
        for (packet, code) in rows {
            let (client, connack) = node.open(.v5, "client", change: stepping("yes"))
            #expect(connack == .connack(0))
            client.send(auth(0x19, "yes"))
            client.expectServerResponses(.auth(0))
            client.send(packet)
            client.expectServerResponses(.disconnect(code), .closed)
        }
        node.checkThatOthersAreServed()
        node.checkThatDescriptorsReturn()
    }

    @Test("[refusal C10] a client ID that belongs to another user is rejected")
    func boundClientID() throws {
        let node = try ServingNode()
        func open(_ version: ProtocolVersion, _ user: String) -> HostileRow.Response? {
            node.open(version, "device") {
                $0.username = Array(user.utf8)
                $0.cleanStart = false
                if version == .v5 { $0.properties.sessionExpiryInterval = 600 }
            }.connack
        }
        #expect(open(.v5, "alice") == .connack(0))
        #expect(open(.v5, "mallory") == .connack(0x85))
        #expect(open(.v311, "mallory") == .connack(0x02))
    }
}

/// Leaves the logins of the user `held` to the test, and accepts all others.
private struct HoldingAuthenticator: Authenticator {
    let logins = Guarded<[(cancellation: Cancellation?, complete: AuthenticationCompletion)]>([])

    func authenticate(
        _ request: AuthenticationRequest, _ completion: @escaping AuthenticationCompletion
    ) -> AuthenticationResult? {
        guard request.username == "held" else {
            return .accepted(TenantRule().principal(request.username ?? "", request))
        }
        logins.withLock { $0.append((request.cancellation, completion)) }
        return nil
    }
}
