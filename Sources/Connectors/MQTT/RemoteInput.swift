import Base
import MQTT
import Sinks

/// Decodes what a broker sends on one connection, and holds it until the connector takes it.
///
/// A two-way bridge must read on to find its PUBACKs, even if nobody takes the messages. It then
/// drops QoS 0 beyond `bytesFull`, and ends the connection at `bytesMax`, so QoS 1 is sent again.
struct RemoteInput {
    private static let bytesFull = 8 << 20
    private static let bytesMax = 64 << 20
    /// What a message costs besides its packet.
    private static let overheadBytes = 256
    private static let acknowledgementsMax = 65_535
    /// The limit on a packet other than PUBLISH.
    private static let responseBytesMax = 1 << 20

    /// `fault` is set if the packet was invalid. The message then has no properties.
    typealias Received = (packetID: UInt16, message: SinkMessage, fault: String?)

    let version: ProtocolVersion
    var dropsWhenFull = false
    var pingsPending = 0
    /// The packet ID of the bridge's state message, until its PUBACK arrives.
    var pendingStateID: UInt16?
    private(set) var connack: ConnackPacket?
    private(set) var disconnect: ReasonCode?
    var suback: SubackPacket?
    private var acknowledgements: [(packetID: UInt16, code: ReasonCode)] = []
    private var messages: [Received] = []
    private var messageBytes = 0
    /// One packet does not count against `bytesMax`, or it could never be received.
    private var largestBytes = 0
    private var dropped = 0
    /// The packet IDs of the messages that were taken, and not yet acknowledged.
    private var taken: [UInt16] = []
    /// The packet IDs of PUBRELs, which only a subscriber with QoS 2 gets.
    private var releases = Set<UInt16>()

    init(version: ProtocolVersion) { self.version = version }

    var isFull: Bool { messageBytes >= Self.bytesFull }
    var hasMessages: Bool { !messages.isEmpty }

    mutating func takeAcknowledgements() -> [(packetID: UInt16, code: ReasonCode)] {
        defer { acknowledgements = [] }
        return acknowledgements
    }

    mutating func takeMessages() -> (messages: [Received], dropped: Int) {
        defer { (messages, messageBytes, largestBytes, dropped) = ([], 0, 0, 0) }
        for entry in messages where entry.packetID != 0 { taken.append(entry.packetID) }
        return (messages, dropped)
    }

    mutating func takeReleases() -> [UInt16] {
        defer { releases = [] }
        return releases.sorted()
    }

    mutating func takeUnacknowledged() -> [UInt16] {
        defer { taken = [] }
        return taken
    }

    /// Returns the number of bytes consumed. An error says what the broker did.
    mutating func read(_ bytes: RawSpan, time: WallTime) throws(ConnectorFailure) -> Int {
        var offset = 0
        while offset < bytes.byteCount {
            let type = bytes.unsafeLoad(fromByteOffset: offset, as: UInt8.self) >> 4
            guard connack != nil || type == PacketType.connack.rawValue else {
                throw ConnectorFailure(
                    .configuration, "does not speak MQTT; check mqtt.address and tls")
            }
            let limit = type == PacketType.publish.rawValue ? Int.max : Self.responseBytesMax
            do throws(DecodeFault) {
                switch FixedHeader.decode(bytes, offset: offset, maximumPacketSize: limit) {
                case .needMore: return offset
                case .fault(let fault): throw fault
                case .frame(let header):
                    try take(header, bytes, time: time)
                    offset += header.totalSize
                }
            } catch {
                throw ConnectorFailure(.temporary, "sent an invalid packet: \(error.what)")
            }
            try checkState()
        }
        return offset
    }

    private func checkState() throws(ConnectorFailure) {
        if let disconnect {
            throw ConnectorFailure(.temporary, "disconnected the bridge: \(disconnect.explanation)")
        }
        guard messageBytes - largestBytes <= Self.bytesMax || !dropsWhenFull,
            acknowledgements.count <= Self.acknowledgementsMax
        else { throw ConnectorFailure(.temporary, "sent more than the bridge can hold") }
    }

    private mutating func take(_ header: FixedHeader, _ bytes: RawSpan, time: WallTime)
        throws(DecodeFault)
    {
        var options = DecodeOptions.client(version)
        options.userPropertiesMax = .max
        if header.type == .puback, header.body.count >= 2 { return takePuback(header.body, bytes) }
        if header.type == .connack, version == .v5, header.body.count == 2 {
            // This is the form of MQTT 3.1.1.
            connack = ConnackPacket(sessionPresent: false, reasonCode: .unsupportedProtocolVersion)
            return
        }
        let decoded: Packet
        do { decoded = try Packet.decode(header, bytes, options) } catch {
            guard header.type == .publish, let (id, message) = try? salvage(header, bytes) else {
                throw error
            }
            return hold(
                (id, message, "the packet is invalid: \(error.what)"), size: header.totalSize)
        }
        switch decoded {
        case .connack(let packet): connack = connack ?? packet
        case .suback(let packet): suback = packet
        case .pingresp: pingsPending = max(pingsPending - 1, 0)
        case .disconnect(let packet): disconnect = packet.reasonCode
        case .publish(let packet):
            hold(
                (packet.packetID, Self.message(packet, bytes, time: time), nil),
                size: header.totalSize)
        case .acknowledgement(.pubrel, let packet): releases.insert(packet.packetID)
        case .acknowledgement, .unsuback, .auth, .connect, .subscribe, .unsubscribe, .pingreq: break
        }
    }

    private mutating func hold(_ received: Received, size: Int) {
        if received.packetID == 0, isFull, dropsWhenFull {
            dropped += 1
            return
        }
        messages.append(received)
        messageBytes += size + Self.overheadBytes
        largestBytes = max(largestBytes, size)
    }

    /// Reads an invalid PUBLISH by its lengths alone. The broker would repeat it until it is
    /// acknowledged.
    private func salvage(_ header: FixedHeader, _ bytes: RawSpan) throws(ByteShortage) -> (
        packetID: UInt16, message: SinkMessage
    ) {
        let flags = bytes.unsafeLoad(
            fromByteOffset: header.body.end - header.totalSize, as: UInt8.self)
        var reader = ByteReader(offset: Int(header.body.offset), end: header.body.end)
        let topic = bytes.array(try reader.takeLengthPrefixed16(bytes))
        let packetID = flags & 6 == 0 ? 0 : try reader.readUInt16(bytes)
        var propertyBytes = 0
        for shift in version == .v5 ? [0, 7, 14, 21] : [] {
            let byte = try reader.readUInt8(bytes)
            propertyBytes |= Int(byte & 127) << shift
            if byte < 128 { break }
        }
        let payload = bytes.extracting(min(reader.offset + propertyBytes, reader.end)..<reader.end)
        var message = SinkMessage(topic: topic, payload: payload.array)
        message.qos = packetID == 0 ? .atMostOnce : .atLeastOnce
        message.retain = flags & 1 != 0
        return (packetID, message)
    }

    /// Accepts any reason code, because mosquitto sends 0x95, which PUBACK does not allow.
    private mutating func takePuback(_ body: ByteRange, _ bytes: RawSpan) {
        let start = Int(body.offset)
        let id = bytes.unsafeLoadUnaligned(fromByteOffset: start, as: UInt16.self).bigEndian
        let code = body.count > 2 ? bytes.unsafeLoad(fromByteOffset: start + 2, as: UInt8.self) : 0
        if id == pendingStateID { return pendingStateID = nil }
        acknowledgements.append((id, ReasonCode(rawValue: code) ?? .unspecifiedError))
    }

    private static func message(_ packet: PublishPacket, _ bytes: RawSpan, time: WallTime)
        -> SinkMessage
    {
        var message = SinkMessage(
            topic: bytes.array(packet.topic), payload: bytes.array(packet.payload))
        if packet.forwardedSize > 0 {
            var writer = ByteWriter()
            packet.writeForwarded(bytes, into: &writer)
            message.properties = writer.array
        }
        (message.qos, message.retain) = (packet.qos, packet.retain)
        (message.expiry, message.time) = (packet.messageExpiry, time)
        return message
    }
}

extension ReasonCode {
    /// Such as `not authorized (0x87)`.
    var explanation: String {
        let words = "\(self)".map { $0.isUppercase ? " " + $0.lowercased() : String($0) }.joined()
        return "\(words) (0x\(String(rawValue, radix: 16, uppercase: true)))"
    }
}
