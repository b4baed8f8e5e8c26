import Base
import MQTT
import NodeRuntime
import TestKit
import Testing
import WebSocket

@Suite("Bad input through WebSocket", .serialized)
struct WebSocketAttackTests {
    private static let key = Array("dGhlIHNhbXBsZSBub25jZQ==".utf8)

    private static func request(
        path: String = "/mqtt", subprotocols: String? = "mqtt", origin: String? = nil
    ) -> [UInt8] {
        ClientPackets.bytes {
            ClientFrameEncoder.appendRequest(
                path: path, key: key, subprotocols: subprotocols, origin: origin, to: &$0)
        }
    }

    private static func frame(
        _ payload: [UInt8], _ opcode: Opcode = .binary, isFinal: Bool = true
    ) -> [UInt8] {
        ClientPackets.bytes {
            ClientFrameEncoder.append(
                opcode, payload, isFinal: isFinal, mask: 0x1234_5678, to: &$0)
        }
    }

    /// An upgraded connection.
    private func open(_ node: ServingNode) -> WireClient {
        let client = WireClient(port: node.webSocketPort)
        client.send(Self.request())
        var head: [UInt8] = []
        while !head.suffix(4).elementsEqual(Array("\r\n\r\n".utf8)) {
            let byte = client.read(1)
            if byte.isEmpty { break }
            head += byte
        }
        #expect(String(decoding: head, as: UTF8.self).hasPrefix("HTTP/1.1 101"))
        return client
    }

    /// Returns the opcode and payload of the server's next frame, or nil at the end of the stream.
    private func next(_ client: WireClient) -> (opcode: UInt8, payload: [UInt8])? {
        let head = client.read(2)
        guard head.count == 2 else { return nil }
        let width = head[1] == 127 ? 8 : head[1] == 126 ? 2 : 0
        let length =
            width == 0 ? Int(head[1]) : client.read(width).reduce(0) { $0 << 8 | Int($1) }
        return (head[0] & 15, client.read(length))
    }

    @Test("[attack 21] a packet may span many frames, and a frame may hold many packets")
    func reassembly() throws {
        let node = try ServingNode()
        let client = open(node)
        let hello = ClientPackets.connect(.v5, "websocket")
        for byte in hello { client.send(Self.frame([byte])) }
        let connack = next(client)
        #expect(connack?.opcode == 2 && connack?.payload.first == 0x20)
        let ping: [UInt8] = [0xC0, 0]
        client.send(Self.frame(ping + ping + [0xC0]) + Self.frame([0]))
        var responses: [UInt8] = []
        while responses.count < 6, let frame = next(client) { responses += frame.payload }
        #expect(responses == [0xD0, 0, 0xD0, 0, 0xD0, 0])
        // Send a remaining length far beyond the frame, then close.
        client.send(Self.frame([0x30, 0xFF, 0x7F, 0, 1, 0x61]))
        client.close()
        node.checkThatOthersAreServed()
        node.checkThatDescriptorsReturn()
    }

    static let frames: [(title: String, bytes: [UInt8], code: UInt16)] = [
        ("[attack 22] [refusal W15] a text frame", frame([0x61], .text), 1003),
        ("[attack 22] [refusal W16] a frame without a mask", [0x82, 1, 0x61], 1002),
        (
            "[attack 22] [refusal W16] a length of 2 to the 63",
            [0x82, 0xFF, 0x80, 0, 0, 0, 0, 0, 0, 0, 1, 2, 3, 4], 1002
        ),
        (
            "[attack 22] [refusal W17] a length of 2 to the 40",
            [0x82, 0xFF, 0, 0, 1, 0, 0, 0, 0, 0, 1, 2, 3, 4], 1009
        ),
        (
            "[attack 22] [refusal W16] a control frame in pieces",
            frame([1], .ping, isFinal: false), 1002
        ),
        (
            "[attack 22] [refusal W16] a control frame that is too long",
            frame([UInt8](repeating: 1, count: 126), .ping), 1002
        ),
        (
            "[attack 22] [refusal W16] a compressed frame that was not agreed on",
            [0xC2, 0x81, 0, 0, 0, 0, 1], 1002
        ),
        ("[attack 22] [refusal W16] a reserved opcode", [0x83, 0x80, 0, 0, 0, 0], 1002),
        ("[attack 22] [refusal W16] a continuation of nothing", frame([1], .continuation), 1002),
    ]

    @Test("an invalid frame closes the connection with the expected code", arguments: frames)
    func wrongFrame(title: String, bytes: [UInt8], code: UInt16) throws {
        let node = try ServingNode()
        let client = open(node)
        client.send(Self.frame(ClientPackets.connect(.v5, "websocket")))
        #expect(next(client)?.payload.first == 0x20)
        client.send(bytes)
        let close = next(client)
        #expect(close?.opcode == 8)
        #expect(close?.payload.prefix(2) == [UInt8(code >> 8), UInt8(code & 255)])
        #expect(next(client) == nil)
        client.close()
        node.checkThatOthersAreServed()
        node.checkThatDescriptorsReturn()
    }

    @Test("[attack 22] a flood of pings closes only the offending connection")
    func pingFlood() throws {
        let node = try ServingNode()
        let client = open(node)
        client.send(Self.frame(ClientPackets.connect(.v5, "websocket")))
        for _ in 0..<2_000 { client.send(Self.frame([1, 2, 3], .ping)) }
        var last: (opcode: UInt8, payload: [UInt8])?
        while let frame = next(client) { last = frame }
        #expect(last?.opcode == 8 && last?.payload.prefix(2) == [0x03, 0xF0])
        client.close()
        node.checkThatOthersAreServed()
        node.checkThatDescriptorsReturn()
    }

    @Test("a client that does not read gets no pongs")
    func deafPings() throws {
        let notes = EventRecorder()
        let node = try ServingNode(["MaxUserPayloadBytes": "20000000"]) { $0.sinks = [notes] }
        let client = open(node)
        client.send(Self.frame(ClientPackets.connect(.v5, "deaf") + ClientPackets.subscribe("a")))
        var responses: [UInt8] = []
        // Read CONNACK and the SUBACK that follows it.
        while !responses.suffix(6).starts(with: [0x90, 4]), let frame = next(client) {
            responses += frame.payload
        }
        let (publisher, _) = node.open(.v5, "publisher")
        // Send far more than the kernel buffers, so that the last message is dropped.
        let packet = ClientPackets.publish("a", [UInt8](repeating: 7, count: 16_000_000))
        for _ in 0..<5 { publisher.send(packet) }
        #expect(Patience.waits { !notes.drops(for: .slowConsumer).isEmpty })
        publisher.send([0xC0, 0])
        publisher.expectServerResponses(.pingresp)
        node.turn()
        // Send more pings than are allowed, so that the server closes the connection after them.
        client.send((0..<200).flatMap { _ in Self.frame([1, 2, 3], .ping) })
        var opcodes: Set<UInt8> = []
        while let frame = next(client) { opcodes.insert(frame.opcode) }
        #expect(opcodes == [2, 8])
        client.close()
        publisher.close()
        node.checkThatOthersAreServed()
        node.checkThatDescriptorsReturn()
    }

    @Test("occasional pings and pongs never reach the limit")
    func pacedPings() {
        var stage = WebSocketStage(options: UpgradeOptions())
        func hear(_ opcode: Opcode) {
            var bytes = Self.frame([1], opcode)
            bytes.withUnsafeMutableBytes {
                _ = stage.decoder.decode($0, FrameLimits())
                _ = stage.decoder.settle($0, consumed: 0)
            }
        }
        var now = Instant.zero + .seconds(60)
        var isWithin = false
        for _ in 0..<200 {
            now = now + .seconds(20)
            hear(.ping)
            isWithin = stage.countControl(now: now)
            #expect(isWithin)
        }
        for _ in 0..<200 { hear(.pong) }
        now = now + .seconds(20)
        hear(.ping)
        isWithin = stage.countControl(now: now)
        #expect(isWithin)
        for _ in 0..<200 { hear(.ping) }
        isWithin = stage.countControl(now: now)
        #expect(!isWithin)
    }

    @Test("packets before a close frame are processed, even while CONNECT is pending")
    func closeBehindPackets() throws {
        let node = try ServingNode()
        let (receiver, _) = node.open()
        receiver.send(ClientPackets.subscribe("last/words"))
        receiver.expectServerResponses(.suback([0]))
        for number in 0..<20 as Range<UInt8> {
            let client = open(node)
            client.send(
                Self.frame(ClientPackets.connect(.v5, "brief"))
                    + Self.frame(ClientPackets.publish("last/words", [number]))
                    + Self.frame([0x03, 0xE8], .close))
            #expect(receiver.next()?.last == number)
            while let frame = next(client) {
                #expect(frame.opcode == 8 || frame.payload.first == 0x20)
            }
            client.close()
        }
        // An incomplete packet before the close frame is discarded.
        let client = open(node)
        client.send(Self.frame([0x10, 40, 0]) + Self.frame([0x03, 0xE8], .close))
        #expect(next(client)?.opcode == 8)
        client.close()
        receiver.close()
        node.checkThatOthersAreServed()
        node.checkThatDescriptorsReturn()
    }

    @Test("each packet of a burst has a frame of its own")
    func framePerPacket() throws {
        let node = try ServingNode()
        let client = open(node)
        client.send(Self.frame(ClientPackets.connect(.v5, "burst")))
        #expect(next(client)?.payload.first == 0x20)
        client.send(Self.frame(ClientPackets.subscribe("a", qos: .atMostOnce)))
        #expect(next(client)?.payload.first == 0x90)
        let packets = (0..<400).map {
            ClientPackets.publish("a", Array(repeating: 7, count: $0 % 100))
        }
        client.send(packets.flatMap { Self.frame($0) })
        for packet in packets { try #require(next(client)?.payload == packet) }
        client.close()
    }

    @Test("a rejected MQTT packet results in one DISCONNECT and one close frame")
    func refusedPacket() throws {
        let node = try ServingNode()
        let client = open(node)
        client.send(Self.frame(ClientPackets.connect(.v5, "websocket") + [0x00, 0]))
        var packets: [UInt8] = []
        var closes = 0
        while let frame = next(client) {
            if frame.opcode == 2 { packets += frame.payload } else { closes += 1 }
        }
        // CONNACK and DISCONNECT.
        #expect(packets.first == 0x20)
        let connack = 2 + Int(packets.dropFirst().first ?? 0)
        #expect(packets.dropFirst(connack).first == 0xE0)
        #expect(closes == 1)
        client.close()
        node.checkThatDescriptorsReturn()
    }

    static let requests: [(title: String, bytes: [UInt8], status: String)] = [
        ("[attack 22] [refusal W11] no subprotocol", request(subprotocols: nil), "400"),
        ("[attack 22] [refusal W11] another subprotocol", request(subprotocols: "chat"), "400"),
        ("[refusal W08] another path", request(path: "/elsewhere"), "404"),
        (
            "[refusal W09] another method",
            Array("POST /mqtt HTTP/1.1\r\nHost: a\r\n\r\n".utf8), "405"
        ),
        ("[refusal W10] no upgrade", Array("GET /mqtt HTTP/1.1\r\nHost: a\r\n\r\n".utf8), "426"),
        ("[refusal W11] MQTT on the WebSocket port", ClientPackets.connect(.v5, "lost"), "400"),
        (
            "[attack 23] [refusal W12] a megabyte of headers",
            Array("GET /mqtt HTTP/1.1\r\nX: ".utf8) + [UInt8](repeating: 0x61, count: 1 << 20),
            "431"
        ),
        (
            "[attack 23] [refusal W13] a page from elsewhere",
            request(origin: "https://evil.example"),
            "403"
        ),
        (
            "[refusal W14] another HTTP version",
            Array("GET /mqtt HTTP/1.0\r\nHost: a\r\n\r\n".utf8), "505"
        ),
    ]

    @Test("an invalid upgrade request gets the expected HTTP status", arguments: requests)
    func wrongUpgrade(title: String, bytes: [UInt8], status: String) throws {
        let node = try ServingNode()
        let client = WireClient(port: node.webSocketPort)
        client.send(bytes)
        let response = String(decoding: client.readAll(), as: UTF8.self)
        #expect(response.hasPrefix("HTTP/1.1 \(status) "))
        client.close()
        node.checkThatOthersAreServed()
        node.checkThatDescriptorsReturn()
    }

    @Test("[attack 23] a page from a listed origin is served")
    func listedOrigin() throws {
        let node = try ServingNode()
        let client = WireClient(port: node.webSocketPort)
        client.send(Self.request(origin: "https://example.org"))
        #expect(client.read(12) == Array("HTTP/1.1 101".utf8))
        client.close()
        node.checkThatDescriptorsReturn()
    }
}
