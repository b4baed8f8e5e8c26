import Base

/// Lets a field list contain values that the message path reads in place.
extension Wire {
    fileprivate mutating func readInPlace<Value>(_ decode: (inout FieldReader) -> Value) -> Value {
        var fields = FieldReader(unread)
        let value = decode(&fields)
        _ = take(fields.offset)
        require(fields.isValid)
        return value
    }

    /// A last field, which is the byte 1 if it is set and is absent otherwise.
    mutating func trailingMark(_ isSet: inout Bool) {
        guard continues(if: isSet) else { return }
        lenientFlag(&isSet)
        require(isSet)
    }

    /// A bucket as u32. A larger number stands for the end of the last bucket.
    mutating func nextBucket(_ bucket: inout UInt16?) {
        var number = bucket.map { UInt32($0) } ?? .max
        field(&number)
        bucket = UInt16(exactly: number)
    }
}

extension FieldReader {
    /// Reads the next fields from a field list.
    mutating func read<Value>(_ body: (inout Wire) -> Value) -> Value {
        var wire = Wire(reading: UnsafeRawBufferPointer(rebasing: bytes[offset...]))
        wire.require(isValid)
        let value = body(&wire)
        offset = bytes.count - wire.unread.count
        if !wire.isValid { fail() }
        return value
    }
}

extension WireMessage {
    init(_ fields: inout FieldReader) { self = fields.read(Self.read) }
}

extension SessionName: WireValue {
    package static var blank: Self { Self(tenant: [], clientID: []) }
    package static func read(from wire: inout Wire) -> Self { wire.readInPlace { Self(&$0) } }
    package func write(to wire: inout Wire) { wire.write(encode) }
}

extension QueueLimits: WireValue {
    static var blank: Self { Self(messagesMax: 0, bytesMax: 0, policy: .dropOldest) }
    package static func read(from wire: inout Wire) -> Self { wire.readInPlace { Self(&$0) } }
    package func write(to wire: inout Wire) { wire.write(encode) }
}

extension StoredSubscription: WireValue {
    package static func read(from wire: inout Wire) -> Self { wire.readInPlace { Self(&$0) } }
    package func write(to wire: inout Wire) { wire.write(encode) }
}

extension WillCause: WireValue {
    package static func read(from wire: inout Wire) -> Self { wire.readInPlace(decode) }
    package func write(to wire: inout Wire) { wire.write(encode) }
}
