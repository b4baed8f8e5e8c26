import Base

/// A packet's decoded fixed header, with the position of its body in the buffer.
///
/// Decoded once per packet, and passed to the typed decoders together with the same buffer. It fits
/// into three registers, because it is passed for every packet.
@usableFromInline
package struct FixedHeader: Equatable, Sendable {
    /// Bits 0-7: the first byte. Bits 8-15: the size of the fixed header. Bit 16: set if the
    /// remaining length is not minimally encoded.
    @usableFromInline let bits: UInt32
    /// Variable header and payload.
    @usableFromInline
    package let body: ByteRange

    @inlinable
    init(first: UInt8, headerSize: Int, isLengthMinimal: Bool, body: ByteRange) {
        bits =
            UInt32(first) | UInt32(truncatingIfNeeded: headerSize) &<< 8
            | (isLengthMinimal ? 0 : 1 &<< 16)
        self.body = body
    }

    @inlinable @inline(__always)
    package var type: PacketType {
        // The synthesized `PacketType(rawValue:)` would be a call into this module for each packet.
        switch bits &>> 4 & 0x0F {
        case 1: .connect
        case 2: .connack
        case 3: .publish
        case 4: .puback
        case 5: .pubrec
        case 6: .pubrel
        case 7: .pubcomp
        case 8: .subscribe
        case 9: .suback
        case 10: .unsubscribe
        case 11: .unsuback
        case 12: .pingreq
        case 13: .pingresp
        case 14: .disconnect
        // Framing has rejected type 0, so this is type 15.
        default: .auth
        }
    }
    /// Bits 3 to 0 of the first byte.
    @inlinable
    package var flags: UInt8 { UInt8(truncatingIfNeeded: bits) & 0x0F }
    /// Whether the remaining length is in its shortest form. MQTT 5 requires that; 3.x does not.
    @inlinable
    package var isLengthMinimal: Bool { bits &>> 16 == 0 }
    /// The size of the whole packet, including the fixed header.
    @inlinable
    package var totalSize: Int { Int(bits &>> 8 & 0xFF) &+ Int(body.count) }
}

/// The result of looking for a packet at a position in the stream.
@usableFromInline
package enum FrameResult: Equatable, Sendable {
    /// The packet is incomplete. `totalSize` is its size, or 0 if that is not known yet.
    case needMore(totalSize: Int)
    case frame(FixedHeader)
    case fault(DecodeFault)
}

extension FixedHeader {
    /// The maximum size of a fixed header.
    @usableFromInline
    package static var sizeMax: Int { 5 }

    /// Looks for a packet at `offset`. Runs for every packet and copies nothing. A packet larger
    /// than `maximumPacketSize` is rejected from its header alone, before its body is buffered.
    @inlinable @inline(__always)
    package static func decode(
        _ bytes: RawSpan, offset: Int, maximumPacketSize: Int
    ) -> FrameResult {
        let available = bytes.byteCount &- offset
        if offset >= 0, available >= 2 {
            let first = bytes.unsafeLoad(fromUncheckedByteOffset: offset, as: UInt8.self)
            let length = Int(
                bytes.unsafeLoad(fromUncheckedByteOffset: offset &+ 1, as: UInt8.self))
            let totalSize = length &+ 2
            if length < 128, first >= 0x10, totalSize <= available,
                totalSize <= maximumPacketSize
            {
                return .frame(
                    FixedHeader(
                        first: first, headerSize: 2, isLengthMinimal: true,
                        body: ByteRange(offset: offset &+ 2, count: length)))
            }
        }
        return decodeAny(bytes, offset: offset, maximumPacketSize: maximumPacketSize)
    }

    /// The slow path: handles every case except a complete packet with a one-byte length.
    @usableFromInline
    static func decodeAny(
        _ bytes: RawSpan, offset: Int, maximumPacketSize: Int
    ) -> FrameResult {
        let available = bytes.byteCount &- offset
        guard offset >= 0, available > 0 else { return .needMore(totalSize: 0) }
        let first = bytes.unsafeLoad(fromUncheckedByteOffset: offset, as: UInt8.self)
        guard first >= 0x10 else { return .fault(.packetTypeReserved) }
        var length = 0
        var headerSize = 1
        var last: UInt8 = 128
        while last >= 128 {
            guard headerSize < Self.sizeMax else { return .fault(.remainingLengthMalformed) }
            guard available > headerSize else { return .needMore(totalSize: 0) }
            last = bytes.unsafeLoad(fromUncheckedByteOffset: offset &+ headerSize, as: UInt8.self)
            length |= Int(last & 127) &<< (7 &* (headerSize &- 1))
            headerSize &+= 1
        }
        let totalSize = headerSize &+ length
        guard totalSize <= maximumPacketSize else { return .fault(.packetTooLarge) }
        guard totalSize <= available else { return .needMore(totalSize: totalSize) }
        return .frame(
            FixedHeader(
                first: first, headerSize: headerSize,
                isLengthMinimal: last != 0 || headerSize == 2,
                body: ByteRange(offset: offset &+ headerSize, count: length)))
    }

    /// Equals `PacketType.requiredFlags`, computed from the type's number: 2 for PUBREL, SUBSCRIBE
    /// and UNSUBSCRIBE.
    @inlinable @inline(__always)
    var requiredFlags: UInt8 {
        UInt8(truncatingIfNeeded: (0b0101_0100_0000 as UInt32) &>> (bits &>> 4 & 0x0F)) &<< 1 & 2
    }

    /// Validates the header itself: the reserved flags and the encoding of the length.
    ///
    /// Flags are not checked for MQTT 3.1, which uses DUP on resent PUBREL, SUBSCRIBE and
    /// UNSUBSCRIBE packets and leaves the flags of other packets unused.
    @inlinable @inline(__always)
    func check(_ version: ProtocolVersion) throws(DecodeFault) {
        if version == .v5 && !isLengthMinimal { throw .remainingLengthNotMinimal }
        if flags != requiredFlags && version != .v31 { throw .flagsReserved }
    }
}
