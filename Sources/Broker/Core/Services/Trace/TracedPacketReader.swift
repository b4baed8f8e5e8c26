import Base
import MQTT

/// Decodes the packets in one buffer of a connection's input or output, for `Tracer`. It stops at
/// a packet that is incomplete or cannot be framed. Valid only while the buffer is.
struct TracedPacketReader {
    private let bytes: UnsafeRawBufferPointer
    private let session: SessionHandle
    private let isInbound: Bool
    private var version: ProtocolVersion
    /// Topic aliases that this buffer defines. The session does not know inbound ones yet.
    private var aliases: [UInt16: [UInt8]] = [:]
    /// The end of the last packet that was read.
    private(set) var offset: Int
    /// The payload of the last packet, if it is not in the buffer.
    var sharedPayload = UnsafeRawBufferPointer(start: nil, count: 0)

    init(
        _ bytes: UnsafeRawBufferPointer, from offset: Int, _ session: SessionHandle,
        isInbound: Bool
    ) {
        self.bytes = bytes
        self.offset = offset
        self.session = session
        self.isInbound = isInbound
        version = session.pointee.windows.version
    }

    mutating func next() -> TracedPacket? {
        guard offset < bytes.count else { return nil }
        let span = RawSpan(_unsafeBytes: bytes)
        switch FixedHeader.decode(span, offset: offset, maximumPacketSize: .max) {
        case .frame(let header):
            offset += header.totalSize
            return decode(header, bytes)
        case .needMore: return sharedPayload.isEmpty ? nil : decodeShared()
        case .fault: return nil
        }
    }

    /// Decodes the last PUBLISH as if its payload were empty, and then attaches the payload.
    private mutating func decodeShared() -> TracedPacket? {
        let body = bytes[(offset + 1)...].drop { $0 >= 0x80 }.dropFirst()
        var frame = [bytes[offset]]
        var length = body.count
        while length >= 0x80 {
            frame.append(UInt8(length & 0x7F) | 0x80)
            length >>= 7
        }
        frame += [UInt8(length)] + body
        offset = bytes.count
        var packet = frame.withUnsafeBytes { frame -> TracedPacket? in
            let result = FixedHeader.decode(
                RawSpan(_unsafeBytes: frame), offset: 0, maximumPacketSize: .max)
            guard case .frame(let header) = result else { return nil }
            return decode(header, frame)
        }
        packet?.payload = sharedPayload
        return packet
    }

    private mutating func decode(
        _ header: FixedHeader, _ buffer: UnsafeRawBufferPointer
    ) -> TracedPacket {
        let span = RawSpan(_unsafeBytes: buffer)
        let options = DecodeOptions(
            version: version, receiver: isInbound ? .server : .client, userPropertiesMax: .max,
            rejectsControlCharacters: false)
        let content = Result { () throws(DecodeFault) in try Packet.decode(header, span, options) }
        var traced = TracedPacket(type: header.type, isInbound: isInbound, content: content)
        let packet = try? content.get()
        if case .connect(let connect)? = packet { version = connect.version }
        if case .publish(let publish)? = packet {
            traced.topic = resolve(span.array(publish.topic), alias: publish.topicAlias)
            traced.payload = UnsafeRawBufferPointer(rebasing: buffer[publish.payload.range])
        }
        var position = 0
        if case .subscribe(let subscribe)? = packet {
            while traced.hasRoomForFilter, let entry = subscribe.next(span, &position) {
                let filter = String(shortening: buffer[entry.filter.range])
                let noLocal = entry.options.noLocal ? " noLocal" : ""
                traced.filters.append(
                    "'\(filter)' qos=\(entry.options.maximumQoS.rawValue)\(noLocal)")
            }
        }
        if case .unsubscribe(let unsubscribe)? = packet {
            while traced.hasRoomForFilter, let filter = unsubscribe.next(span, &position) {
                traced.filters.append("'\(String(shortening: buffer[filter.range]))'")
            }
        }
        return traced
    }

    private mutating func resolve(_ topic: [UInt8], alias: UInt16) -> [UInt8] {
        guard alias != 0 else { return topic }
        if !topic.isEmpty { aliases[alias] = topic }
        if let known = aliases[alias] { return known }
        guard let cold = session.pointee.cold else { return [] }
        guard isInbound else { return cold.outboundAliases?.topic(of: alias) ?? [] }
        return Array(cold.inboundAliases[Int(alias)].dropFirst(2))
    }
}
