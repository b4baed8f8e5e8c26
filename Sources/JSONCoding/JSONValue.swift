import Base

/// A JSON document whose shape is not known at compile time, such as the OpenAPI document. Requests
/// and responses have Codable types of their own.
package enum JSONValue: Equatable, Sendable {
    case null
    case flag(Bool)
    case integer(Int)
    case decimal(Double)
    case text(String)
    case list([JSONValue])
    case object([JSONMember])

    /// An object of those members that have a value.
    package static func fields(_ members: KeyValuePairs<String, JSONValue?>) -> JSONValue {
        .object(members.compactMap { name, value in value.map { JSONMember(name, $0) } })
    }

    /// A member of an object, or nil.
    package subscript(name: String) -> JSONValue? {
        guard case .object(let members) = self else { return nil }
        return members.first { $0.name == name }?.value
    }

    package var text: String? {
        if case .text(let text) = self { return text }
        return nil
    }

    package var integer: Int? {
        if case .integer(let number) = self { return number }
        return nil
    }

    package var flag: Bool? {
        if case .flag(let flag) = self { return flag }
        return nil
    }

    package var list: [JSONValue]? {
        if case .list(let items) = self { return items }
        return nil
    }

    package var members: [JSONMember]? {
        if case .object(let members) = self { return members }
        return nil
    }

    /// The value encoded as JSON.
    package var encoded: [UInt8] { jsonBytes }
}

extension JSONValue: JSONWritable {
    /// Of several members with one name, the last one counts.
    package func write(json writer: inout ByteWriter) {
        switch self {
        case .null: writer.append(utf8: "null")
        case .flag(let flag): flag.write(json: &writer)
        case .integer(let number): number.write(json: &writer)
        case .decimal(let number): number.write(json: &writer)
        case .text(let text): text.write(json: &writer)
        case .list(let items): items.write(json: &writer)
        case .object(let members)
        where zip(members, members.dropFirst()).allSatisfy({ $0.name < $1.name }):
            writer.append(object: members.map(\.name)) { members[$0].value.write(json: &$1) }
        case .object(let members):
            Dictionary(members.map { ($0.name, $0.value) }) { $1 }.write(json: &writer)
        }
    }
}

/// A decoder that reads from a `JSONValue`.
package protocol JSONValueDecoder: Decoder {
    var value: JSONValue { get }
}

extension JSONValue: Decodable {
    package init(from decoder: any Decoder) throws {
        guard let decoder = decoder as? any JSONValueDecoder else {
            invariantFailed("use JSONReader to read a JSONValue")
        }
        self = decoder.value
    }
}

/// A name and its value.
package struct JSONMember: Equatable, Sendable {
    package var name: String
    package var value: JSONValue

    package init(_ name: String, _ value: JSONValue) {
        self.name = name
        self.value = value
    }
}

extension JSONValue: ExpressibleByDictionaryLiteral, ExpressibleByStringLiteral {
    package init(dictionaryLiteral elements: (String, JSONValue)...) {
        self = .object(elements.map { JSONMember($0.0, $0.1) })
    }

    package init(stringLiteral value: String) { self = .text(value) }
}
