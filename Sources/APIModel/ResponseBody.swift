import Base
import JSONCoding
import Policy

/// A JSON object in a response of the HTTP API. Each stored property is a member of the same name,
/// and is omitted if it is nil. `make docs` derives the OpenAPI schema from these properties.
package protocol ResponseBody: JSONWritable, Sendable {}

extension ResponseBody {
    package func write(json writer: inout ByteWriter) {
        withUnsafePointer(to: self) { BodyLayout.of(Self.self).write($0, to: &writer) }
    }

    /// For a body that is a part of an untyped document.
    package var jsonValue: JSONValue { (try? JSONReader.decode(jsonBytes)) ?? .null }
}

/// A property whose fields are members of the enclosing object, so that bodies can share fields.
package struct Inline<Fields: Sendable>: Sendable {
    package let fields: Fields

    package init(_ fields: Fields) { self.fields = fields }
}

extension APIRole: JSONWritable {
    package func write(json writer: inout ByteWriter) { rawValue.write(json: &writer) }
}

extension BinaryInteger {
    package var nonZero: Self? { self == 0 ? nil : self }
}

extension Array {
    package var nonEmpty: Self? { isEmpty ? nil : self }
}

extension [UInt8] {
    /// The bytes as text. Invalid UTF-8 is replaced with U+FFFD.
    package var text: String { String(decoding: self, as: UTF8.self) }
    package var base64: String { String(decoding: Base64.encode(self), as: UTF8.self) }
}
