import Base

/// Why a document is not valid JSON.
package struct JSONError: Error, Equatable, CustomStringConvertible {
    package let description: String
    /// Whether the text ends within a value.
    package let isIncomplete: Bool
}

/// Builds a `JSONValue` in one pass, with sorted members. Beyond the grammar of RFC 8259, it
/// rejects text that is not UTF-8, duplicate members, and documents beyond `JSONLimits`.
package struct JSONReader {
    private static let usualMemberCount = 4

    private var scanner: JSONScanner
    private var valueCount = 0
    /// The name of the newest member, for errors.
    private var name: String?

    package static func decode(_ bytes: [UInt8]) throws(JSONError) -> JSONValue {
        // RFC 8259, 8.1 lets a parser ignore a byte order mark.
        let text = bytes.dropFirst(bytes.starts(with: [0xEF, 0xBB, 0xBF]) ? 3 : 0)
        let (value, length) = try decodeFirst(in: text)
        guard length < text.count else { return value }
        throw JSONError(description: "invalid JSON, at byte \(length)", isIncomplete: false)
    }

    /// The first value of the text, and its length with the white space around it.
    package static func decodeFirst(in text: ArraySlice<UInt8>) throws(JSONError) -> (
        value: JSONValue, length: Int
    ) {
        let result: Result<(value: JSONValue, length: Int), JSONError> = text.withUnsafeBytes {
            var reader = JSONReader(scanner: JSONScanner($0))
            do throws(JSONError) {
                return .success((try reader.value(depth: 0), reader.scanner.offset))
            } catch {
                return .failure(error)
            }
        }
        return try result.get()
    }

    private func fault(_ problem: String = "invalid JSON") -> JSONError {
        JSONError(
            description: "\(problem), at byte \(scanner.offset)", isIncomplete: scanner.isAtEnd)
    }

    private init(scanner: JSONScanner) { self.scanner = scanner }

    private var subject: String { name.map { "'\($0)'" } ?? "a value" }

    private mutating func value(depth: Int) throws(JSONError) -> JSONValue {
        valueCount += 1
        guard valueCount <= JSONLimits.valuesMax else {
            throw fault("more than \(JSONLimits.valuesMax) values")
        }
        scanner.skipBlanks()
        defer { scanner.skipBlanks() }
        switch Unicode.Scalar(scanner.next) {
        case "\"": return .text(try string())
        case "-", "0"..."9": return try number()
        case "{" where depth < JSONLimits.depthMax: return .object(try members(depth: depth + 1))
        case "[" where depth < JSONLimits.depthMax: return .list(try items(depth: depth + 1))
        case "{", "[": throw fault("nesting is too deep")
        default: break
        }
        if scanner.take("true") { return .flag(true) }
        if scanner.take("false") { return .flag(false) }
        guard scanner.take("null") else { throw fault("invalid JSON value") }
        return .null
    }

    private mutating func items(depth: Int) throws(JSONError) -> [JSONValue] {
        var items: [JSONValue] = []
        while try hasNext(before: "]", isFirst: items.isEmpty) {
            items.append(try value(depth: depth))
        }
        return items
    }

    private mutating func members(depth: Int) throws(JSONError) -> [JSONMember] {
        var members: [JSONMember] = []
        members.reserveCapacity(Self.usualMemberCount)
        var isSorted = true
        while try hasNext(before: "}", isFirst: members.isEmpty) {
            guard scanner.next == UInt8(ascii: "\"") else { throw fault() }
            name = nil
            let member = try string()
            name = member
            scanner.skipBlanks()
            guard scanner.take(":") else { throw fault() }
            if let last = members.last, member <= last.name { isSorted = false }
            members.append(JSONMember(member, try value(depth: depth)))
        }
        guard !isSorted else { return members }
        members.sort { $0.name < $1.name }
        for (first, second) in zip(members, members.dropFirst()) where first.name == second.name {
            throw JSONError(description: "duplicate member '\(first.name)'", isIncomplete: false)
        }
        return members
    }

    /// Steps over the opening bracket or a comma, and over `end` if no value follows.
    private mutating func hasNext(before end: StaticString, isFirst: Bool) throws(JSONError) -> Bool
    {
        let isOpen = isFirst ? scanner.take("{") || scanner.take("[") : scanner.take(",")
        scanner.skipBlanks()
        if isOpen, !isFirst, scanner.next == end.utf8Start[0] { throw fault("trailing comma") }
        if scanner.take(end) { return false }
        guard isOpen else { throw fault() }
        return true
    }

    private mutating func string() throws(JSONError) -> String {
        let start = scanner.offset + 1
        guard scanner.string() else {
            throw fault("string is unterminated, or has a control character or an invalid escape")
        }
        let inside = UnsafeRawBufferPointer(rebasing: scanner.bytes[start..<scanner.offset - 1])
        var escaped = JSONScanner(inside)
        let text =
            inside.contains(UInt8(ascii: "\\"))
            ? Self.text(escaped.unescaped(repairs: false).span)
            : Self.text(inside.assumingMemoryBound(to: UInt8.self).span)
        guard let text else {
            throw fault("\(subject) is not valid UTF-8, or has an invalid escape sequence")
        }
        return text
    }

    /// `String(validating:as:)` would look up generic types for each string.
    private static func text(_ bytes: Span<UInt8>) -> String? {
        do { return String(copying: try UTF8Span(validating: bytes)) } catch { return nil }
    }

    private static func continuesNumber(_ byte: UInt8) -> Bool {
        switch Unicode.Scalar(byte) {
        case "0"..."9", "+", "-", ".": true
        default: false
        }
    }

    private mutating func number() throws(JSONError) -> JSONValue {
        let start = scanner.offset
        guard scanner.number(), !Self.continuesNumber(scanner.next) else {
            throw fault("invalid number")
        }
        let text = String(decoding: scanner.bytes[start..<scanner.offset], as: UTF8.self)
        if let integer = Int(text) { return .integer(integer) }
        guard let number = Double(text), number.isFinite else {
            throw fault("\(subject) is too large a number")
        }
        // Up to 2^53, no digit of a whole number such as 1e3 has been rounded.
        guard abs(number) < 0x1p53, let whole = Int(exactly: number) else {
            return .decimal(number)
        }
        return .integer(whole)
    }
}
