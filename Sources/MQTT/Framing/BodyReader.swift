import Base

/// A cursor over the body of one packet. Every read is bounds-checked, and truncated or ill-formed
/// input throws a `DecodeFault`.
///
/// Holds only offsets. `end` is never beyond the end of the buffer, so bytes before it can be
/// loaded without a second bounds check.
@usableFromInline
package struct BodyReader {
    @usableFromInline var offset: Int
    /// One past the last byte that may be read.
    @usableFromInline var end: Int
    /// The characters that strings must not contain.
    @usableFromInline let textOptions: TextScan.Options

    @inlinable @inline(__always)
    init(_ body: ByteRange, _ bytes: RawSpan, _ options: DecodeOptions) {
        offset = Int(body.offset)
        end = min(body.end, bytes.byteCount)
        textOptions = options.rejectsControlCharacters ? .text.strict : .text
    }

    @inlinable @inline(__always)
    var remaining: Int { end &- offset }
    @inlinable @inline(__always)
    var isAtEnd: Bool { offset >= end }

    /// The range of the bytes that have not been read yet.
    @inlinable @inline(__always)
    var rest: ByteRange { ByteRange(offset: offset, count: max(0, end &- offset)) }

    @inlinable @inline(__always)
    mutating func readUInt8(_ bytes: RawSpan) throws(DecodeFault) -> UInt8 {
        guard offset < end else { throw .truncated }
        defer { offset &+= 1 }
        return bytes.unsafeLoad(fromUncheckedByteOffset: offset, as: UInt8.self)
    }

    @inlinable @inline(__always)
    mutating func readUInt16(_ bytes: RawSpan) throws(DecodeFault) -> UInt16 {
        guard end &- offset >= 2 else { throw .truncated }
        defer { offset &+= 2 }
        return UInt16(
            bigEndian: bytes.unsafeLoadUnaligned(
                fromUncheckedByteOffset: offset, as: UInt16.self))
    }

    @inlinable @inline(__always)
    mutating func readUInt32(_ bytes: RawSpan) throws(DecodeFault) -> UInt32 {
        guard end &- offset >= 4 else { throw .truncated }
        defer { offset &+= 4 }
        return UInt32(
            bigEndian: bytes.unsafeLoadUnaligned(
                fromUncheckedByteOffset: offset, as: UInt32.self))
    }

    @inlinable @inline(__always)
    mutating func take(_ count: Int) throws(DecodeFault) -> ByteRange {
        guard end &- offset >= count else { throw .truncated }
        defer { offset &+= count }
        return ByteRange(offset: offset, count: count)
    }

    /// Reads binary data with a 16-bit length prefix.
    @inlinable @inline(__always)
    mutating func takeBinary(_ bytes: RawSpan) throws(DecodeFault) -> ByteRange {
        try take(Int(readUInt16(bytes)))
    }

    /// Reads and validates a UTF-8 encoded string.
    @inlinable @inline(__always)
    mutating func takeText(_ bytes: RawSpan) throws(DecodeFault) -> ByteRange {
        let text = try takeBinary(bytes)
        try Self.accept(TextScan.check(bytes, text, textOptions), wildcard: .topicWildcard)
        return text
    }

    /// Reads a topic name and validates it as a string. Throws `wildcard` if it contains a
    /// wildcard.
    @inlinable @inline(__always)
    mutating func takeTopicName(
        _ bytes: RawSpan, wildcard: DecodeFault
    ) throws(DecodeFault) -> ByteRange {
        let topic = try takeBinary(bytes)
        let verdict = TextScan.check(bytes, topic, textOptions.withoutWildcards)
        try Self.accept(verdict, wildcard: wildcard)
        return topic
    }

    @inlinable @inline(__always)
    static func accept(
        _ verdict: TextScan.Verdict, wildcard: DecodeFault
    ) throws(DecodeFault) {
        switch verdict {
        case .valid: return
        case .illFormed: throw .textIllFormed
        case .null: throw .textNull
        case .wildcard: throw wildcard
        case .controlCharacter: throw .textControlCharacter
        }
    }

    @inlinable @inline(__always)
    mutating func readPacketID(_ bytes: RawSpan) throws(DecodeFault) -> UInt16 {
        let packetID = try readUInt16(bytes)
        if packetID == 0 { throw .packetIDZero }
        return packetID
    }

    /// Reads a variable byte integer, which must be in its shortest form.
    @inlinable @inline(__always)
    mutating func readVariable(_ bytes: RawSpan) throws(DecodeFault) -> UInt32 {
        if offset < end {
            let byte = bytes.unsafeLoad(fromUncheckedByteOffset: offset, as: UInt8.self)
            if byte < 128 {
                offset &+= 1
                return UInt32(byte)
            }
        }
        return try readLongVariable(bytes)
    }

    @usableFromInline
    mutating func readLongVariable(_ bytes: RawSpan) throws(DecodeFault) -> UInt32 {
        var value: UInt32 = 0
        var shift: UInt32 = 0
        while true {
            let byte = try readUInt8(bytes)
            value |= UInt32(byte & 0x7F) &<< shift
            if byte < 0x80 {
                if byte == 0 && shift > 0 { throw .variableIntegerNotMinimal }
                return value
            }
            shift &+= 7
            if shift > 21 { throw .variableIntegerMalformed }
        }
    }

    /// Reads the property length and returns the range of the property block.
    @inlinable @inline(__always)
    mutating func takeProperties(_ bytes: RawSpan) throws(DecodeFault) -> ByteRange {
        let length = Int(try readVariable(bytes))
        guard remaining >= length else { throw .propertyLengthOverrun }
        return try take(length)
    }

    @inlinable @inline(__always)
    func requireEnd() throws(DecodeFault) {
        if offset < end { throw .trailingBytes }
    }
}
