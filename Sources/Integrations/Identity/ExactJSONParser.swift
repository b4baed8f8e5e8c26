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
    private static let escapes = Dictionary(
        uniqueKeysWithValues: zip("\"\\/bfnrt".utf8, "\"\\/\u{8}\u{C}\n\r\t".utf16))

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
        rest = rest.drop { $0 == 0x20 || $0 == 0x09 || $0 == 0x0A || $0 == 0x0D }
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
        if take("\"") { return try string().map(ExactJSON.text) ?? .damagedText }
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
            guard take("\""), let name = try string(), take(":") else { throw Self.malformed }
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

    /// Reads up to the closing quote. Returns nil if the string is not valid Unicode.
    private mutating func string() throws(Problem) -> String? {
        var bytes: [UInt8] = []
        while let byte = rest.first, byte >= 0x20 {
            if byte == UInt8(ascii: "\\") {
                // No UTF-8 text contains 0xFF.
                let text = String(validating: try escapedUnits(), as: UTF16.self)
                bytes += text.map { Array($0.utf8) } ?? [0xFF]
                continue
            }
            rest.removeFirst()
            if byte == UInt8(ascii: "\"") { return String(validating: bytes, as: UTF8.self) }
            bytes.append(byte)
        }
        throw Self.malformed
    }

    /// Reads consecutive escapes together, because two of them may be one character.
    private mutating func escapedUnits() throws(Problem) -> [UInt16] {
        var units: [UInt16] = []
        while rest.first == UInt8(ascii: "\\") {
            rest.removeFirst()
            let letter = rest.popFirst() ?? 0
            if let unit = Self.escapes[letter] {
                units.append(unit)
                continue
            }
            let digits = String(decoding: rest.prefix(4), as: UTF8.self)
            guard letter == UInt8(ascii: "u"), digits.allSatisfy(\.isHexDigit),
                let unit = UInt16(digits, radix: 16)
            else { throw Self.malformed }
            rest = rest.dropFirst(4)
            units.append(unit)
        }
        return units
    }
}
