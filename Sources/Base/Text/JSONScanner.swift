/// Steps over JSON (RFC 8259) in place, and checks its syntax. It allocates nothing.
package struct JSONScanner {
    package static let depthMax = 64

    package let bytes: UnsafeRawBufferPointer
    /// Never beyond the end of `bytes`.
    package private(set) var offset = 0

    package init(_ bytes: UnsafeRawBufferPointer) { self.bytes = bytes }

    package var isAtEnd: Bool { offset == bytes.count }
    /// Zero at the end. JSON has no such byte.
    package var next: UInt8 { isAtEnd ? 0 : bytes[offset] }

    package mutating func skipBlanks() { while next.isBlank { offset += 1 } }

    /// Steps over a value and the white space around it, and returns where the value lies.
    package mutating func value(depth: Int = 0) -> Range<Int>? {
        skipBlanks()
        let start = offset
        let isValid =
            switch next.scalar {
            case "\"": string()
            case "{", "[": depth < Self.depthMax && children(depth: depth + 1) { _, _ in }
            case "t": take("true")
            case "f": take("false")
            case "n": take("null")
            default: number()
            }
        let end = offset
        skipBlanks()
        return isValid ? start..<end : nil
    }

    /// Steps over an object or an array. A name includes its quotes, and is empty in an array.
    package mutating func children(
        depth: Int = 0, _ visit: (_ name: Range<Int>, _ value: Range<Int>) -> Void
    ) -> Bool {
        let isObject = take("{")
        guard isObject || take("[") else { return false }
        skipBlanks()
        if take(isObject ? "}" : "]") { return true }
        repeat {
            skipBlanks()
            let start = offset
            guard !isObject || string() else { return false }
            let name = start..<offset
            skipBlanks()
            guard !isObject || take(":"), let value = value(depth: depth) else { return false }
            visit(name, value)
        } while take(",")
        return take(isObject ? "}" : "]")
    }

    package mutating func number() -> Bool {
        _ = take("-")
        guard take("0") || digits(), !take(".") || digits() else { return false }
        guard take("e") || take("E") else { return true }
        _ = take("+") || take("-")
        return digits()
    }

    package mutating func string() -> Bool {
        guard take("\"") else { return false }
        repeat {
            skipPlainText()
            if take("\"") { return true }
        } while escape() != nil
        return false
    }

    /// Stops at a quote, a backslash or a control character.
    private mutating func skipPlainText() {
        let ones: UInt64 = 0x0101_0101_0101_0101
        while offset + 8 <= bytes.count {
            // A subtraction sets the highest bit of an ASCII byte that is less than its operand.
            // Its borrow can only mark later bytes.
            let word = bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self).littleEndian
            let (quotes, backslashes) = (word ^ (0x22 * ones), word ^ (0x5C * ones))
            let marks = (word &- 0x20 * ones) | (quotes &- ones) | (backslashes &- ones)
            let found = marks & ~word & (0x80 * ones)
            offset += found.trailingZeroBitCount / 8
            if found != 0 { return }
        }
        let rest = UnsafeRawBufferPointer(rebasing: bytes[offset...])
        offset += rest.firstIndex { $0 < 0x20 || $0 == 0x22 || $0 == 0x5C } ?? rest.count
    }

    /// Decodes the inside of a valid string. Half a surrogate pair becomes U+FFFD, or, unless
    /// `repairs`, a byte that no UTF-8 text has.
    package mutating func unescaped(repairs: Bool = true) -> [UInt8] {
        var text: [UInt8] = []
        text.reserveCapacity(bytes.count - offset)
        while !isAtEnd {
            let start = offset
            skipPlainText()
            text += UnsafeRawBufferPointer(rebasing: bytes[start..<offset])
            var units: [UInt16] = []
            while let unit = escape() {
                if unit < 0x80, units.isEmpty {
                    text.append(UInt8(unit))
                } else {
                    units.append(unit)
                }
            }
            if !repairs, !units.isEmpty, String(validating: units, as: UTF16.self) == nil {
                text.append(0xFF)
            } else if !units.isEmpty {
                text += String(decoding: units, as: UTF16.self).utf8
            } else if offset == start {
                text.append(next)
                offset += 1
            }
        }
        return text
    }

    private mutating func escape() -> UInt16? {
        guard take("\\"), !isAtEnd else { return nil }
        let letter = next
        offset += 1
        switch letter.scalar {
        case "\"", "\\", "/": return UInt16(letter)
        case "b": return 0x08
        case "t": return 0x09
        case "n": return 0x0A
        case "f": return 0x0C
        case "r": return 0x0D
        case "u" where next.isLetterOrDigit && offset + 4 <= bytes.count:
            offset += 4
            return UInt16(String(decoding: bytes[(offset - 4)..<offset], as: UTF8.self), radix: 16)
        default: return nil
        }
    }

    private mutating func digits() -> Bool {
        let start = offset
        while next.isDecimalDigit { offset += 1 }
        return offset > start
    }

    @inline(__always)
    package mutating func take(_ token: StaticString) -> Bool {
        let count = token.utf8CodeUnitCount
        guard offset + count <= bytes.count else { return false }
        for at in 0..<count where bytes[offset + at] != token.utf8Start[at] { return false }
        offset += count
        return true
    }
}

/// Single tokens, for readers with a grammar of their own.
extension JSONScanner {
    /// The length of the token that `step` accepts at the start of `text`.
    package static func length(in text: ArraySlice<UInt8>, of step: (inout JSONScanner) -> Bool)
        -> Int?
    {
        text.withUnsafeBytes { bytes in
            var scanner = JSONScanner(bytes)
            return step(&scanner) ? scanner.offset : nil
        }
    }

    /// Decodes a string token with its quotes. Returns nil if it is not valid Unicode.
    package static func text(ofString token: ArraySlice<UInt8>) -> String? {
        token.dropFirst().dropLast().withUnsafeBytes { bytes in
            var scanner = JSONScanner(bytes)
            return String(validating: scanner.unescaped(repairs: false), as: UTF8.self)
        }
    }
}
