import Base

/// Helpers that parse HTTP/1.1 header text (RFC 9110, 5.6) by offset, without copying.
package enum HeaderText {
    /// Whether the byte is valid in a method or field name.
    package static func isTokenByte(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
            UInt8(ascii: "0")...UInt8(ascii: "9"):
            true
        case UInt8(ascii: "!"), UInt8(ascii: "#")...UInt8(ascii: "'"), UInt8(ascii: "*"),
            UInt8(ascii: "+"), UInt8(ascii: "-"), UInt8(ascii: "."), UInt8(ascii: "^"),
            UInt8(ascii: "_"), UInt8(ascii: "`"), UInt8(ascii: "|"), UInt8(ascii: "~"):
            true
        default:
            false
        }
    }

    /// Whether the byte is valid in a field value, which allows no control character except tab.
    static func isValueByte(_ byte: UInt8) -> Bool {
        byte >= 0x20 && byte != 0x7F || byte == 0x09
    }

    /// The offset of the first byte of the part that no line may contain, or else the part's end.
    package static func endOfText(_ bytes: RawSpan, _ part: Range<Int>) -> Int {
        var index = part.lowerBound
        while index < part.upperBound, isValueByte(bytes.byte(index)) { index += 1 }
        return index
    }

    /// Whether the part is a valid method or field name.
    package static func isToken(_ bytes: RawSpan, _ part: Range<Int>) -> Bool {
        !part.isEmpty && part.allSatisfy { isTokenByte(bytes.byte($0)) }
    }

    /// Splits a request line at its first and last space. Nil unless one word is between them.
    package static func splitRequestLine(_ bytes: RawSpan, _ line: Range<Int>) -> (
        method: Range<Int>, target: Range<Int>, version: Range<Int>
    )? {
        guard let first = line.first(where: { bytes.byte($0) == 0x20 }),
            let last = line.last(where: { bytes.byte($0) == 0x20 }), first + 1 < last,
            (first + 1..<last).allSatisfy({ bytes.byte($0) > 0x20 })
        else { return nil }
        return (line.lowerBound..<first, first + 1..<last, last + 1..<line.upperBound)
    }

    /// Splits a field line into its name and trimmed value. Nil if the name is invalid, which
    /// includes a folded line and a space before the colon.
    package static func splitField(_ bytes: RawSpan, _ line: Range<Int>) -> (
        name: Range<Int>, value: Range<Int>
    )? {
        guard let colon = line.first(where: { bytes.byte($0) == UInt8(ascii: ":") }),
            isToken(bytes, line.lowerBound..<colon)
        else { return nil }
        return (line.lowerBound..<colon, trimmed(bytes, colon + 1..<line.upperBound))
    }

    static func lowercased(_ byte: UInt8) -> UInt8 {
        byte >= 0x41 && byte <= 0x5A ? byte | 0x20 : byte
    }

    /// Whether the part equals `text`, ignoring case. `text` must be in lower case.
    package static func matches(_ bytes: RawSpan, _ part: Range<Int>, lowercase text: StaticString)
        -> Bool
    {
        guard part.count == text.utf8CodeUnitCount else { return false }
        return text.withUTF8Buffer { expected in
            expected.indices.allSatisfy {
                lowercased(bytes.byte(part.lowerBound + $0)) == expected[$0]
            }
        }
    }

    /// Whether the part starts with `text`, ignoring case. `text` must be in lower case.
    package static func begins(_ bytes: RawSpan, _ part: Range<Int>, lowercase text: StaticString)
        -> Bool
    {
        matches(bytes, part.prefix(text.utf8CodeUnitCount), lowercase: text)
    }

    /// Bytes that are not UTF-8 become U+FFFD.
    package static func text(_ bytes: RawSpan, _ part: Range<Int>) -> String {
        bytes.extracting(part).withUnsafeBytes { String(decoding: $0, as: UTF8.self) }
    }

    /// The part in lower case. It must be a token.
    static func lowercasedText(_ bytes: RawSpan, _ part: Range<Int>) -> String {
        String(unsafeUninitializedCapacity: part.count) { text in
            for offset in 0..<part.count {
                text[offset] = lowercased(bytes.byte(part.lowerBound + offset))
            }
            return part.count
        }
    }

    /// Whether the part equals `text`.
    package static func equals(
        _ bytes: RawSpan, _ part: Range<Int>, _ text: [UInt8], ignoringCase: Bool
    ) -> Bool {
        guard part.count == text.count else { return false }
        return text.indices.allSatisfy {
            let byte = bytes.byte(part.lowerBound + $0)
            return byte == text[$0]
                || ignoringCase && lowercased(byte) == lowercased(text[$0])
        }
    }

    /// The part without spaces and tabs at both ends.
    package static func trimmed(_ bytes: RawSpan, _ part: Range<Int>) -> Range<Int> {
        var lower = part.lowerBound
        var upper = part.upperBound
        while lower < upper, isBlank(bytes.byte(lower)) { lower += 1 }
        while upper > lower, isBlank(bytes.byte(upper - 1)) { upper -= 1 }
        return lower..<upper
    }

    /// Calls `body` with each trimmed element of a comma-separated list, until `body` returns
    /// false.
    package static func forEachElement(
        _ bytes: RawSpan, _ part: Range<Int>, _ body: (Range<Int>) -> Bool
    ) {
        var start = part.lowerBound
        while start <= part.upperBound {
            var end = start
            while end < part.upperBound, bytes.byte(end) != UInt8(ascii: ",") { end += 1 }
            let element = trimmed(bytes, start..<end)
            if !element.isEmpty, !body(element) { return }
            start = end + 1
        }
    }

    /// Whether a comma-separated list has `text`, ignoring case. `text` must be in lower case.
    package static func lists(_ bytes: RawSpan, _ part: Range<Int>, lowercase text: StaticString)
        -> Bool
    {
        var found = false
        forEachElement(bytes, part) {
            found = matches(bytes, $0, lowercase: text)
            return !found
        }
        return found
    }

    private static func isBlank(_ byte: UInt8) -> Bool { byte == 0x20 || byte == 0x09 }
}

extension RawSpan {
    /// The byte at a checked offset.
    @inlinable
    package func byte(_ offset: Int) -> UInt8 {
        // The span traps on an out-of-bounds offset. Callers stay in bounds by construction.
        unsafeLoad(fromByteOffset: offset, as: UInt8.self)
    }
}
