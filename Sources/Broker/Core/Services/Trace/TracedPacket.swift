import MQTT
import NodeAPI

/// A packet that `TracedPacketReader` has decoded. Valid only while the reader's buffer is.
///
/// Its record never contains a credential: no password, no authentication data, and not the user
/// name of CONNECT, in which some clients send a token.
struct TracedPacket {
    let type: PacketType
    let isInbound: Bool
    let content: Result<Packet, DecodeFault>
    /// The topic of a PUBLISH, also if the packet has only its alias.
    var topic: [UInt8]?
    var payload: UnsafeRawBufferPointer?
    /// The first filters of a SUBSCRIBE or UNSUBSCRIBE, as text.
    var filters: [String] = []

    var hasRoomForFilter: Bool { filters.count < DiagnosticLimits.listedPerRecord }

    /// The client ID of a CONNECT.
    var clientID: [UInt8]? {
        guard case .success(.connect(let connect)) = content else { return nil }
        return connect.clientID
    }

    /// The QoS 1 or 2 exchange that the packet belongs to, named by the direction of its PUBLISH.
    var flow: (isInbound: Bool, packetID: UInt16)? {
        if case .success(.publish(let publish)) = content, publish.qos != .atMostOnce {
            return (isInbound, publish.packetID)
        }
        guard case .success(.acknowledgement(_, let ack)) = content else { return nil }
        return (isInbound == (type == .pubrel), ack.packetID)
    }

    /// A record with the type, the details and the payload.
    func record(_ session: SessionHandle) -> TraceRecord {
        let detail =
            switch content {
            case .success(let packet): fields(packet, session).compactMap { $0 }
            case .failure(let fault): ["malformed: \(fault.what)"]
            }
        var record = TraceRecord(
            isInbound ? .inbound : .outbound, "\(type)".uppercased(),
            detail: detail.joined(separator: " "))
        record.payload = payload.map { Array($0.prefix(DiagnosticLimits.tracePayloadBytes)) }
        return record
    }

    private func fields(_ packet: Packet, _ session: SessionHandle) -> [String?] {
        switch packet {
        case .connect(let connect): return Self.fields(connect)
        case .connack(let connack):
            let user = session.pointee.names.principal
            return [
                "code=\(connack.reasonCode)", connack.sessionPresent ? "sessionPresent" : nil,
                user.isEmpty ? nil : "user='\(String(shortening: user))'",
            ]
        case .publish(let publish):
            return [
                "qos=\(publish.qos.rawValue)",
                publish.packetID == 0 ? nil : "id=\(publish.packetID)",
                "bytes=\(payload?.count ?? 0)", publish.retain ? "retain" : nil,
                publish.dup ? "dup" : nil, publish.messageExpiry.map { "expiry=\($0)" },
                publish.topicAlias == 0 ? nil : "alias=\(publish.topicAlias)",
            ]
        case .acknowledgement(_, let ack): return ["id=\(ack.packetID)", "code=\(ack.reasonCode)"]
        case .subscribe(let subscribe): return listed(subscribe.packetID, subscribe.entryCount)
        case .unsubscribe(let request): return listed(request.packetID, request.entryCount)
        case .suback(let response), .unsuback(let response):
            let codes = response.reasonCodes.prefix(DiagnosticLimits.listedPerRecord).map {
                "\($0)"
            }
            return [
                "id=\(response.packetID)",
                codes.isEmpty ? nil : "codes=" + codes.joined(separator: ","),
            ]
        case .disconnect(let disconnect): return ["code=\(disconnect.reasonCode)"]
        case .auth(let auth): return ["code=\(auth.reasonCode)"]
        case .pingreq, .pingresp: return []
        }
    }

    private func listed(_ packetID: UInt16, _ count: Int) -> [String?] {
        let more = count - filters.count
        return [
            "id=\(packetID)", filters.joined(separator: ", "), more > 0 ? "and \(more) more" : nil,
        ]
    }

    private static func fields(_ connect: ConnectPacket) -> [String?] {
        let version =
            switch connect.version {
            case .v31: "3.1"
            case .v311: "3.1.1"
            case .v5: "5.0"
            }
        let properties = connect.properties
        return [
            "version=\(version)", "cleanStart=\(connect.cleanStart)",
            "keepAlive=\(connect.keepAlive)",
            connect.version == .v5 ? "sessionExpiry=\(properties.sessionExpiryInterval)" : nil,
            properties.maximumPacketSize.map { "maximumPacketSize=\($0)" },
            connect.username == nil ? nil : "hasUser",
            connect.password == nil ? nil : "hasPassword",
            connect.will.map { "will='\(String(shortening: $0.topic))'" },
        ]
    }
}
