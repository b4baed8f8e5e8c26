import MQTT
import Testing

/// A test case of invalid client input and the server's expected responses.
struct HostileRow: CustomTestStringConvertible, Sendable {
    /// A response from the server.
    enum Response: Equatable, Sendable {
        case connack(UInt8)
        case disconnect(UInt8)
        case puback(UInt8)
        case pubrec(UInt8)
        case pubcomp(UInt8)
        case pubrel(UInt8)
        case suback([UInt8])
        case unsuback([UInt8])
        case pingresp
        case auth(UInt8)
        case closed
    }

    let testDescription: String
    /// The version of a valid CONNECT to send first, or nil to send no CONNECT.
    let connectVersion: ProtocolVersion?
    let bytes: [UInt8]
    /// The expected responses, in order. Unless the last is `closed`, the connection must still
    /// respond to a ping.
    let responses: [Response]

    init(
        _ title: String, _ connectVersion: ProtocolVersion?, _ bytes: [UInt8],
        _ responses: Response...
    ) {
        self.init(title, connectVersion, bytes, responses: responses)
    }

    init(
        _ title: String, _ connectVersion: ProtocolVersion?, _ bytes: [UInt8], responses: [Response]
    ) {
        testDescription = title
        self.connectVersion = connectVersion
        self.bytes = bytes
        self.responses = responses
    }

    /// Runs the case against a node.
    func check(_ node: ServingNode, at location: SourceLocation = #_sourceLocation) {
        let client = WireClient(port: node.port)
        if let connectVersion {
            client.send(ClientPackets.connect(connectVersion, "hostile"))
            let connack = client.next()
            #expect(connack?.dropFirst(3).first == 0, sourceLocation: location)
        }
        client.send(bytes)
        var version = connectVersion ?? .v5
        if connectVersion == nil, bytes.count > 8, bytes[2..<8].elementsEqual([0, 4] + "MQTT".utf8)
        {
            version = ProtocolVersion(rawValue: bytes[8]) ?? .v311
        }
        for response in responses {
            let got = Self.respond(client, version)
            #expect(got == response, sourceLocation: location)
            if got == .closed { break }
        }
        if responses.last != .closed {
            client.send([0xC0, 0])
            #expect(Self.respond(client, version) == .pingresp, sourceLocation: location)
        }
        client.close()
        node.checkThatOthersAreServed(at: location)
        node.checkThatDescriptorsReturn(at: location)
    }

    /// Returns the next packet other than PUBLISH.
    static func respond(_ client: some PacketSource, _ version: ProtocolVersion) -> Response? {
        guard let packet = client.next() else { return .closed }
        let code = { (at: Int) in packet.count > at ? packet[at] : 0 }
        switch packet[0] >> 4 {
        case 2: return .connack(code(3))
        case 4: return .puback(code(4))
        case 5: return .pubrec(code(4))
        case 6: return .pubrel(code(4))
        case 7: return .pubcomp(code(4))
        // The reason codes follow the packet identifier and, in 5.0, an empty property length.
        case 9: return .suback(Array(packet.dropFirst(version == .v5 ? 5 : 4)))
        case 11: return .unsuback(Array(packet.dropFirst(version == .v5 ? 5 : 4)))
        case 13: return .pingresp
        case 14: return .disconnect(code(2))
        case 15: return .auth(code(2))
        case 3: return respond(client, version)
        default: return nil
        }
    }
}

/// A source of packets from the server: a socket or a rig.
protocol PacketSource {
    /// Returns the next complete packet, or nil if the server has closed the connection or does not
    /// respond.
    func next() -> [UInt8]?
}

extension PacketSource {
    /// Expects these responses from the server, in order. Deliveries in between are skipped.
    func expectServerResponses(
        _ responses: HostileRow.Response..., version: ProtocolVersion = .v5,
        at location: SourceLocation = #_sourceLocation
    ) {
        for response in responses {
            #expect(HostileRow.respond(self, version) == response, sourceLocation: location)
        }
    }
}
