extension Unicode.Scalar {
    /// A space, a tab, or one of Unicode's other spaces, such as the no-break space.
    package var isSpace: Bool {
        if isASCII { return self == " " || self == "\t" }
        return properties.generalCategory == .spaceSeparator
    }

    /// A control character other than tab, a line separator, or a character without width. The
    /// joiners U+200C and U+200D are not included: Persian text and emoji need them.
    package var isInvisible: Bool {
        switch value {
        case 0..<0x09, 0x0A..<0x20, 0x7F..<0xA0, 0xAD, 0x200B, 0x200E, 0x200F, 0x2028...0x202E,
            0x2060...0x2069, 0xFEFF:
            true
        default: false
        }
    }

    /// A typographic quotation mark, which word processors substitute for `"` and `'`.
    package var isCurlyQuote: Bool {
        switch value {
        case 0xAB, 0xBB, 0x2018...0x201F, 0x2033, 0x2039, 0x203A, 0xFF02: true
        default: false
        }
    }

    /// Whether the character is ignored at the start and the end of a line.
    package var isPadding: Bool { isSpace || isInvisible || value == 0x200C || value == 0x200D }
}

extension String {
    /// The text without whitespace and invisible characters at either end.
    package var trimmed: String {
        var scalars = unicodeScalars.drop(while: \.isPadding)
        while scalars.last?.isPadding == true { scalars.removeLast() }
        return String(scalars)
    }

    /// The text in single quotes for an error message, truncated to 80 characters.
    package var excerpt: String {
        let start = unicodeScalars.prefix(80)
        return "'" + String(start) + (start.endIndex == unicodeScalars.endIndex ? "'" : "...'")
    }

    /// The parts before and after the first `separator`. Compares bytes, so a combining mark after
    /// the separator does not hide it.
    package func cut(at separator: Unicode.Scalar) -> (head: String, tail: String)? {
        guard let index = unicodeScalars.firstIndex(of: separator) else { return nil }
        return (String(unicodeScalars[..<index]), String(unicodeScalars[index...].dropFirst()))
    }

    /// The parts before and after the last `separator`.
    package func cut(atLast separator: Unicode.Scalar) -> (head: String, tail: String)? {
        guard let index = unicodeScalars.lastIndex(of: separator) else { return nil }
        return (String(unicodeScalars[..<index]), String(unicodeScalars[index...].dropFirst()))
    }
}
