import Base
import Broker
import MQTT
import Policy
import Testing
import WebSocket

@Suite("WebSocket clients behind proxies and on web pages", .serialized)
struct WebSocketProxyTests {
    private func node(trustsLoopback: Bool, perAddress: Int = 0) throws -> ServingNode {
        try ServingNode { options in
            var upgrade = UpgradeOptions()
            upgrade.trustedProxies = trustsLoopback ? [try #require(IPNetwork("127.0.0.0/8"))] : []
            options.listeners[1].upgrade = upgrade
            options.listeners[1].limits.connectionsPerAddress = perAddress
        }
    }

    /// Upgrades with one more header field and connects anonymously. The code is CONNACK's, nil if
    /// the connection was closed before.
    private func connect(_ node: ServingNode, _ field: String) -> (client: WireClient, code: UInt8?)
    {
        let client = WireClient(port: node.webSocketPort)
        let key = Array("dGhlIHNhbXBsZSBub25jZQ==".utf8)
        let request = ClientPackets.bytes { ClientFrameEncoder.appendRequest(key: key, to: &$0) }
        client.send(request.dropLast(2) + Array((field + "\r\n\r\n").utf8))
        var head: [UInt8] = []
        while !head.suffix(4).elementsEqual("\r\n\r\n".utf8) {
            guard let byte = client.read(1).first else { return (client, nil) }
            head.append(byte)
        }
        client.send {
            ClientFrameEncoder.append(
                .binary, ClientPackets.connect(.v311, ""), isFinal: true, mask: 1, to: &$0)
        }
        return (client, client.read(6).last)
    }

    @Test(
        "a forwarded request or a foreign origin does not count as a local anonymous client",
        arguments: [
            ("X-Forwarded-For: 127.0.0.1", 5), ("Forwarded: for=203.0.113.9", 5),
            ("X-Forwarded-Proto: https", 5), ("Origin: https://other.example", 5),
            ("Origin: http://localhost:3000", 0), ("Cookie: a=b", 0),
        ] as [(String, UInt8)])
    func untrusted(field: String, code: UInt8) throws {
        #expect(connect(try node(trustsLoopback: false), field).code == code)
    }

    @Test(
        "behind a trusted proxy only a client on this machine is local",
        arguments: [
            ("X-Forwarded-For: 127.0.0.1", 0), ("X-Forwarded-For: 127.0.0.1, 203.0.113.9", 5),
            ("X-Forwarded-For: unknown", 5), ("Forwarded: for=127.0.0.1", 5),
        ] as [(String, UInt8)])
    func trusted(field: String, code: UInt8) throws {
        #expect(connect(try node(trustsLoopback: true), field).code == code)
    }

    @Test("limits per address count the clients of a trusted proxy, not the proxy")
    func addressLimits() throws {
        let node = try node(trustsLoopback: true, perAddress: 1)
        let clients = ["127.0.0.5", "127.0.0.6", "127.0.0.5"].map {
            connect(node, "X-Forwarded-For: " + $0)
        }
        #expect(clients.map(\.code) == [0, 0, nil])
    }
}
