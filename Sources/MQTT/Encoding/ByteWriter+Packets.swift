import Base

/// Building blocks for the control packet encoders.
extension ByteWriter {
    mutating func append(variable value: Int) {
        reserve(4)
        var rest = value
        while rest >= 128 {
            append(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        append(UInt8(truncatingIfNeeded: rest))
    }

    /// Writes the body, then inserts its length before it as a variable byte integer.
    mutating func appendMeasured(_ body: (inout ByteWriter) -> Void) {
        let start = count
        body(&self)
        let length = count - start
        invariant(
            length <= VariableByteInteger.maximum,
            "packet of \(length) bytes exceeds the MQTT limit")
        let size = VariableByteInteger.size(of: length)
        openGap(size, at: start)
        var rest = length
        for index in 0..<size {
            let more: UInt8 = index < size - 1 ? 0x80 : 0
            patch(bigEndian: UInt8(truncatingIfNeeded: rest & 0x7F) | more, at: start + index)
            rest >>= 7
        }
    }

    /// Appends a whole packet, with the flags that its type requires.
    mutating func appendPacket(_ type: PacketType, _ body: (inout ByteWriter) -> Void) {
        append(type.rawValue << 4 | type.requiredFlags)
        appendMeasured(body)
    }

    mutating func appendProperty(_ id: PropertyID, byte value: UInt8) {
        append(id.rawValue)
        append(value)
    }

    mutating func appendProperty(_ id: PropertyID, uint16 value: UInt16) {
        append(id.rawValue)
        append(bigEndian: value)
    }

    mutating func appendProperty(_ id: PropertyID, uint32 value: UInt32) {
        append(id.rawValue)
        append(bigEndian: value)
    }

    /// Appends nothing if the value is nil.
    mutating func appendProperty(_ id: PropertyID, uint32 value: UInt32?) {
        if let value { appendProperty(id, uint32: value) }
    }

    /// Appends nothing if the value is nil. Truncates the value to 65,535 bytes.
    mutating func appendProperty(_ id: PropertyID, bytes value: [UInt8]?) {
        guard let value else { return }
        append(id.rawValue)
        append(lengthPrefixed16: value.count > 0xFFFF ? Array(value.prefix(0xFFFF)) : value)
    }
}

/// Trims a response packet to the receiver's maximum packet size.
package enum ResponseTrim {
    /// Encodes with the reason string and user properties. If the result exceeds `limit`, retries
    /// without the reason string, and then without both. Returns false and writes nothing if even
    /// that does not fit. Every response that carries these properties is encoded here
    /// ([MQTT-3.4.2-2] and similar statements).
    static func encode(
        limit: Int, reasonString: [UInt8]?, userProperties: UserProperties,
        into writer: inout ByteWriter,
        _ body: (inout ByteWriter, [UInt8]?, UserProperties) -> Void
    ) -> Bool {
        let start = writer.count
        let none = UserProperties()
        body(&writer, reasonString, userProperties)
        if writer.count - start <= limit { return true }
        writer.truncate(to: start)
        if reasonString != nil, !userProperties.isEmpty {
            body(&writer, nil, userProperties)
            if writer.count - start <= limit { return true }
            writer.truncate(to: start)
        }
        body(&writer, nil, none)
        if writer.count - start <= limit { return true }
        writer.truncate(to: start)
        return false
    }
}
