import Base
import MQTT
import Policy

/// Decodes the field encodings that admin requests and responses have in common.
///
/// ```
///   text, bytes: length u16 (u32 for fields that can hold a payload) | bytes
///   optional:    flag u8 (0 absent, 1 present) | value
///   amount:      u64
///   list:        count u32 | items
/// ```
extension ByteReader {
    mutating func bytes16(_ bytes: RawSpan) throws(ByteShortage) -> [UInt8] {
        bytes.array(try takeLengthPrefixed16(bytes))
    }

    mutating func bytes32(_ bytes: RawSpan) throws(ByteShortage) -> [UInt8] {
        bytes.array(try takeLengthPrefixed32(bytes))
    }

    /// Reads a string. Throws unless it is valid UTF-8.
    package mutating func text(_ bytes: RawSpan) throws(ByteShortage) -> String {
        let part = try bytes16(bytes)
        guard let text = String(validating: part, as: UTF8.self) else { throw ByteShortage() }
        return text
    }

    package mutating func tenant(_ bytes: RawSpan) throws(ByteShortage) -> TenantName {
        let part = try takeLengthPrefixed16(bytes)
        guard let name = TenantName(bytes: bytes.extracting(part.range)) else {
            throw ByteShortage()
        }
        return name
    }

    package mutating func flag(_ bytes: RawSpan) throws(ByteShortage) -> Bool {
        let value = try readUInt8(bytes)
        guard value <= 1 else { throw ByteShortage() }
        return value == 1
    }

    /// Reads the one-byte code of an enum case. Throws if no case has that code.
    mutating func code<Value: RawRepresentable<UInt8>>(_ bytes: RawSpan) throws(ByteShortage)
        -> Value
    {
        guard let value = Value(rawValue: try readUInt8(bytes)) else { throw ByteShortage() }
        return value
    }

    mutating func qos(_ bytes: RawSpan) throws(ByteShortage) -> QoS {
        guard let qos = QoS(rawValue: try readUInt8(bytes)) else { throw ByteShortage() }
        return qos
    }

    mutating func store(_ bytes: RawSpan) throws(ByteShortage) -> StoreKind {
        guard let store = StoreKind(rawValue: try readUInt8(bytes)) else { throw ByteShortage() }
        return store
    }

    mutating func amount(_ bytes: RawSpan) throws(ByteShortage) -> Int {
        Int(clamping: try readUInt64(bytes))
    }

    mutating func optional<Value>(
        _ bytes: RawSpan, _ read: (inout ByteReader) throws(ByteShortage) -> Value
    ) throws(ByteShortage) -> Value? {
        try flag(bytes) ? try read(&self) : nil
    }

    /// Reads a list. Every item takes at least one byte, so an impossible count is rejected up
    /// front.
    mutating func list<Value>(
        _ bytes: RawSpan, _ read: (inout ByteReader) throws(ByteShortage) -> Value
    ) throws(ByteShortage) -> [Value] {
        let count = Int(try readUInt32(bytes))
        guard count <= remaining else { throw ByteShortage() }
        var items: [Value] = []
        items.reserveCapacity(min(count, NodeRequestLimits.pageMax))
        for _ in 0..<count { items.append(try read(&self)) }
        return items
    }

    /// Reads a list of items that have their own decoder.
    mutating func list<Value>(
        _ bytes: RawSpan, of decode: (RawSpan, inout ByteReader) throws(ByteShortage) -> Value
    ) throws(ByteShortage) -> [Value] {
        try list(bytes) { reader throws(ByteShortage) in try decode(bytes, &reader) }
    }
}

extension ByteWriter {
    package mutating func append(text: String) {
        append(lengthPrefixed16: Array(text.utf8.prefix(0xFFFF)))
    }

    package mutating func append(flag: Bool) { append(flag ? 1 : 0) }

    package mutating func append(amount: Int) { append(bigEndian: UInt64(clamping: amount)) }

    package mutating func append(bytes32 bytes: [UInt8]) {
        append(lengthPrefixed32: bytes.span.bytes)
    }

    mutating func append<Value>(
        optional value: Value?, _ write: (inout ByteWriter, Value) -> Void
    ) {
        append(flag: value != nil)
        if let value { write(&self, value) }
    }

    mutating func append<Value>(list items: [Value], _ write: (inout ByteWriter, Value) -> Void) {
        append(bigEndian: UInt32(truncatingIfNeeded: items.count))
        for item in items { write(&self, item) }
    }
}
