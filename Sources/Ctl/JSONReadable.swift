import JSONCoding

/// The type of a field that is not a body itself, and what a `JSONView` returns for it.
protocol JSONReadable {
    associatedtype Read

    static func read(_ json: JSONValue) -> Read?
}

extension String: JSONReadable {
    static func read(_ json: JSONValue) -> String? { json.text }
}

extension Bool: JSONReadable {
    static func read(_ json: JSONValue) -> Bool? { json.flag }
}

/// A later release may widen a number, so all are read as `Int`.
extension BinaryInteger {
    static func read(_ json: JSONValue) -> Int? { json.integer }
}

extension Int: JSONReadable {}
extension UInt8: JSONReadable {}
extension UInt32: JSONReadable {}
extension UInt64: JSONReadable {}

extension Optional: JSONReadable where Wrapped: JSONReadable {
    static func read(_ json: JSONValue) -> Wrapped.Read? { Wrapped.read(json) }
}

extension Array: JSONReadable where Element: JSONReadable {
    static func read(_ json: JSONValue) -> [Element.Read]? { json.list?.compactMap(Element.read) }
}
