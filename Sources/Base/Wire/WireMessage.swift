/// A value that is a whole message, or a part that code without a `Wire` encodes.
///
/// An enum conforms directly. Both of its switches are exhaustive, and have one line for a case.
package protocol WireMessage: WireValue {}

extension WireMessage {
    package var encoded: [UInt8] { Wire.encode(write) }

    package func encode(into writer: inout ByteWriter) { Wire.write(into: &writer, write) }

    /// Reads the message from the start of the bytes, and ignores those after it.
    package init(_ bytes: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        try self.init(bytes, reader: &reader)
    }

    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        var wire = Wire(reading: bytes.extracting(reader.offset..<reader.end).borrowedBytes)
        self = Self.read(from: &wire)
        guard wire.isValid else { throw ByteShortage() }
        reader.offset = reader.end - wire.unread.count
    }
}

/// A struct with one list of fields, which both writes and reads it.
package protocol WireRecord: WireMessage {
    /// The value that a reader fills in. An optional field that is absent stays as it is here.
    static var blank: Self { get }

    /// Lists the fields in the order of their bytes.
    mutating func code(_ wire: inout Wire)
}

extension WireRecord {
    package static func read(from wire: inout Wire) -> Self {
        var record = blank
        record.code(&wire)
        return record
    }

    package func write(to wire: inout Wire) {
        var copy = self
        copy.code(&wire)
    }
}

/// Gives the bytes in an enum's case a length of 16 bits.
package struct Bytes16: WireRecord {
    private var bytes: [UInt8]

    package init(_ bytes: [UInt8]) { self.bytes = bytes }
    package static var blank: Self { Self([]) }
    package mutating func code(_ wire: inout Wire) { wire.bytes16(&bytes) }
}

/// Gives the bytes in an enum's case a length of 32 bits.
package struct Bytes32: WireRecord {
    private var bytes: [UInt8]

    package init(_ bytes: [UInt8]) { self.bytes = bytes }
    package static var blank: Self { Self([]) }
    package mutating func code(_ wire: inout Wire) { wire.bytes32(&bytes) }
}
