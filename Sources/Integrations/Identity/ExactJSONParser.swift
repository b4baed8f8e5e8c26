import Base
import Policy

/// Parses the JSON that states an identity (RFC 8259). `JSONDecoder` cannot: it takes the first of
/// two equal names, and merges names that are canonically equivalent. The caller bounds the size.
struct ExactJSONParser {
    /// What is wrong with a document or a value, as the predicate of a sentence about it.
    struct Problem: Error {
        let text: String

        init(_ text: String) { self.text = text }
    }

    static let depthMax = 64
    private static let malformed = Problem("is not a JSON object")

    private var rest: ArraySlice<UInt8>

    static func object(_ bytes: [UInt8]) throws(Problem) -> ExactJSON {
        var parser = ExactJSONParser(rest: bytes[...])
        _ = parser.take("\u{FEFF}")
        let value = try parser.value(depth: 0)
        parser.skipSpace()
        guard parser.rest.isEmpty, value.members != nil else { throw malformed }
        return value
    }

    private mutating func skipSpace() {
        rest = rest.drop(while: \.isBlank)
    }

    private mutating func take(_ token: String) -> Bool {
        skipSpace()
        guard rest.starts(with: token.utf8) else { return false }
        rest.removeFirst(token.utf8.count)
        return true
    }

    private mutating func value(depth: Int) throws(Problem) -> ExactJSON {
        guard depth <= Self.depthMax else {
            throw Problem("is nested more than \(Self.depthMax) levels deep")
        }
        skipSpace()
        if rest.first?.scalar == "\"" { return try string().map(ExactJSON.text) ?? .damagedText }
        if take("{") { return .object(try members(depth: depth + 1)) }
        if take("[") { return .list(try items(depth: depth + 1)) }
        if take("true") { return .flag(true) }
        if take("false") { return .flag(false) }
        if take("null") { return .null }
        let digits = rest.prefix(while: "0123456789+-.eE".utf8.contains)
        guard let number = Double(String(decoding: digits, as: UTF8.self)) else {
            throw Self.malformed
        }
        rest.removeFirst(digits.count)
        return .number(number)
    }

    private mutating func members(depth: Int) throws(Problem) -> [ExactName: ExactJSON] {
        var members: [ExactName: ExactJSON] = [:]
        while !take("}") {
            guard let name = try string(), take(":") else { throw Self.malformed }
            guard members.updateValue(try value(depth: depth), forKey: ExactName(name)) == nil
            else { throw Problem("has '\(String(name.unicodeScalars.prefix(64)))' twice") }
            guard take(",") || rest.first == UInt8(ascii: "}") else { throw Self.malformed }
        }
        return members
    }

    private mutating func items(depth: Int) throws(Problem) -> [ExactJSON] {
        var items: [ExactJSON] = []
        while !take("]") {
            items.append(try value(depth: depth))
            guard take(",") || rest.first == UInt8(ascii: "]") else { throw Self.malformed }
        }
        return items
    }

    /// Returns nil if the string is not valid Unicode.
    private mutating func string() throws(Problem) -> String? {
        guard let length = JSONScanner.length(in: rest, of: { $0.string() }) else {
            throw Self.malformed
        }
        defer { rest.removeFirst(length) }
        return JSONScanner.text(ofString: rest.prefix(length))
    }
}
