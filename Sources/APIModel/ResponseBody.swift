import Base
import FoundationEssentials
import JSONCoding

/// A JSON object in a response of the HTTP API. Each stored property is a member of the same name,
/// and is omitted if it is nil. `make docs` derives the OpenAPI schema from these properties.
///
/// All bodies share one `encode(to:)`, which uses reflection. A synthesized one would add several
/// kilobytes to the binary for each type. The results of publishes are sent at a high rate, so they
/// conform to `Encodable` directly.
package protocol ResponseBody: Encodable, Sendable {}

extension ResponseBody {
    package func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: MemberName.self)
        for case (let name?, let value) in Mirror(reflecting: self).children {
            if (value as? any Omissible)?.isAbsent == true { continue }
            if let part = value as? any InlinePart {
                try part.encode(to: encoder)
            } else if let member = value as? any Encodable {
                try container.encode(member, forKey: MemberName(stringValue: name))
            } else {
                invariantFailed("\(Self.self).\(name) is not Encodable")
            }
        }
    }

    /// For a body that is a part of an untyped document.
    package var jsonValue: JSONValue {
        (try? JSONReader.decode(Array(JSONEncoder.api.encode(self)))) ?? .null
    }
}

/// A property whose fields are members of the enclosing object, so that bodies can share fields.
package struct Inline<Fields: Sendable>: Sendable {
    package let fields: Fields

    package init(_ fields: Fields) { self.fields = fields }
}

/// The coding key of a member whose name is known only at run time.
package struct MemberName: CodingKey {
    package let stringValue: String
    package var intValue: Int? { nil }

    package init(stringValue: String) { self.stringValue = stringValue }
    package init?(intValue: Int) { nil }
}

private protocol InlinePart {
    func encode(to encoder: any Encoder) throws
}

extension Inline: InlinePart where Fields: ResponseBody {
    fileprivate func encode(to encoder: any Encoder) throws { try fields.encode(to: encoder) }
}

private protocol Omissible {
    var isAbsent: Bool { get }
}

extension Optional: Omissible {
    fileprivate var isAbsent: Bool { self == nil }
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
