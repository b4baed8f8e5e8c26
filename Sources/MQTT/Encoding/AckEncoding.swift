import Base

/// Encodes PUBACK, PUBREC, PUBREL and PUBCOMP.
@usableFromInline
package enum AckEncoding {
    /// The maximum size of an acknowledgement without properties.
    @usableFromInline
    package static var shortSizeMax: Int { 5 }

    /// The fast path: writes an acknowledgement without properties and returns its size. The reason
    /// code is omitted if it is success or if the version has none. `position` must have room for
    /// `shortSizeMax` bytes.
    @inlinable
    package static func write(
        _ type: PacketType, _ version: ProtocolVersion, packetID: UInt16,
        reasonCode: ReasonCode, to destination: UnsafeMutableRawPointer
    ) -> Int {
        let isShort = reasonCode == .success || version != .v5
        destination.storeBytes(of: type.rawValue &<< 4 | type.requiredFlags, as: UInt8.self)
        destination.storeBytes(of: isShort ? 2 : 3, toByteOffset: 1, as: UInt8.self)
        destination.storeBytes(of: packetID.bigEndian, toByteOffset: 2, as: UInt16.self)
        if isShort { return 4 }
        destination.storeBytes(of: reasonCode.rawValue, toByteOffset: 4, as: UInt8.self)
        return 5
    }

    /// The size of a successful acknowledgement without a reason code.
    @usableFromInline
    package static var plainSize: Int { 4 }

    /// Returns the first two bytes of such an acknowledgement, in memory order.
    @inlinable @inline(__always)
    package static func plainPrefix(_ type: PacketType) -> UInt16 {
        UInt16(bigEndian: UInt16(type.rawValue &<< 4 | type.requiredFlags) &<< 8 | 2)
    }

    /// Appends an acknowledgement without properties to a writer.
    @inlinable
    package static func write(
        _ type: PacketType, _ version: ProtocolVersion, packetID: UInt16,
        reasonCode: ReasonCode, into writer: inout ByteWriter
    ) {
        let size = reasonCode == .success || version != .v5 ? 4 : 5
        writer.append(count: size) { destination in
            if size == 5 {
                _ = write(
                    type, version, packetID: packetID, reasonCode: reasonCode, to: destination)
            } else {
                destination.storeBytes(of: type.rawValue &<< 4 | type.requiredFlags, as: UInt8.self)
                destination.storeBytes(of: 2, toByteOffset: 1, as: UInt8.self)
                destination.storeBytes(of: packetID.bigEndian, toByteOffset: 2, as: UInt16.self)
            }
        }
    }

    /// Encodes an MQTT 5 acknowledgement with a reason string and user properties, trimmed to
    /// `limit` bytes.
    @discardableResult
    package static func encode(
        _ type: PacketType, packetID: UInt16, reasonCode: ReasonCode, reasonString: [UInt8]?,
        userProperties: UserProperties, limit: Int, into writer: inout ByteWriter
    ) -> Bool {
        ResponseTrim.encode(
            limit: limit, reasonString: reasonString, userProperties: userProperties,
            into: &writer
        ) { writer, reasonString, userProperties in
            guard reasonString != nil || !userProperties.isEmpty else {
                write(type, .v5, packetID: packetID, reasonCode: reasonCode, into: &writer)
                return
            }
            writer.appendPacket(type) { writer in
                writer.append(bigEndian: packetID)
                writer.append(reasonCode.rawValue)
                writer.appendMeasured { writer in
                    writer.appendProperty(.reasonString, bytes: reasonString)
                    writer.append(userProperties.bytes)
                }
            }
        }
    }
}

/// Encodes PINGREQ and PINGRESP.
@usableFromInline
package enum PingEncoding {
    @usableFromInline
    package static func pingreq(into writer: inout ByteWriter) {
        writer.append(bigEndian: 0xC000 as UInt16)
    }

    @usableFromInline
    package static func pingresp(into writer: inout ByteWriter) {
        writer.append(bigEndian: 0xD000 as UInt16)
    }
}
