import Base

/// A value that writes itself as JSON without white space. Members are sorted by name, so that
/// equal values give equal bytes.
package protocol JSONWritable: SendableMetatype {
    func write(json writer: inout ByteWriter)
    /// Whether an object omits the member that has this value.
    var isAbsent: Bool { get }
}

extension JSONWritable {
    package var isAbsent: Bool { false }

    package var jsonBytes: [UInt8] {
        var writer = ByteWriter(capacity: 256)
        write(json: &writer)
        return writer.array
    }
}

extension JSONWritable where Self: LosslessStringConvertible {
    package func write(json writer: inout ByteWriter) { writer.append(utf8: description) }
}

extension Bool: JSONWritable {}
extension Int: JSONWritable {}
extension UInt8: JSONWritable {}
extension UInt16: JSONWritable {}
extension UInt32: JSONWritable {}
extension UInt64: JSONWritable {}

extension Double: JSONWritable {
    /// JSON has no number that is not finite.
    package func write(json writer: inout ByteWriter) {
        let text = isFinite ? description : "null"
        writer.append(utf8: text.hasSuffix(".0") ? String(text.dropLast(2)) : text)
    }
}

extension String: JSONWritable {
    package func write(json writer: inout ByteWriter) {
        var text = self
        writer.append(UInt8(ascii: "\""))
        text.withUTF8 { bytes in
            var start = 0
            for end in bytes.indices {
                let byte = bytes[end]
                guard byte < 0x20 || byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "\\")
                else { continue }
                writer.append(
                    UnsafeRawBufferPointer(UnsafeBufferPointer(rebasing: bytes[start..<end])))
                Self.escape(byte, into: &writer)
                start = end + 1
            }
            writer.append(UnsafeRawBufferPointer(UnsafeBufferPointer(rebasing: bytes[start...])))
        }
        writer.append(UInt8(ascii: "\""))
    }

    private static func escape(_ byte: UInt8, into writer: inout ByteWriter) {
        writer.append(UInt8(ascii: "\\"))
        switch byte {
        case 0x09: writer.append(UInt8(ascii: "t"))
        case 0x0A: writer.append(UInt8(ascii: "n"))
        case 0x0D: writer.append(UInt8(ascii: "r"))
        case ..<0x20: writer.append(utf8: "u00" + String(hexEncoding: [byte]))
        default: writer.append(byte)
        }
    }
}

extension Optional: JSONWritable where Wrapped: JSONWritable {
    package var isAbsent: Bool { self == nil }

    package func write(json writer: inout ByteWriter) {
        guard let self else { return writer.append(utf8: "null") }
        self.write(json: &writer)
    }
}

extension Array: JSONWritable where Element: JSONWritable {
    package func write(json writer: inout ByteWriter) {
        writer.append(UInt8(ascii: "["))
        for index in indices {
            if index > 0 { writer.append(UInt8(ascii: ",")) }
            self[index].write(json: &writer)
        }
        writer.append(UInt8(ascii: "]"))
    }
}

extension Dictionary: JSONWritable where Key == String, Value: JSONWritable {
    package func write(json writer: inout ByteWriter) {
        let names = [String](keys).sorted()
        writer.append(object: names) { self[names[$0]]?.write(json: &$1) }
    }
}

extension ByteWriter {
    /// `value` writes the value of the name at a position.
    mutating func append(object names: [String], value: (Int, inout ByteWriter) -> Void) {
        append(UInt8(ascii: "{"))
        for (index, name) in names.enumerated() {
            if index > 0 { append(UInt8(ascii: ",")) }
            name.write(json: &self)
            append(UInt8(ascii: ":"))
            value(index, &self)
        }
        append(UInt8(ascii: "}"))
    }
}
