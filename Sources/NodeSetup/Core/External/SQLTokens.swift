/// Divides PostgreSQL text into words, quoted texts, placeholders and single characters.
enum SQLTokens {
    private typealias Bytes = ArraySlice<UInt8>

    /// Each comment becomes a space. Returns nil if a quote or a comment does not end.
    static func split(_ text: String) -> [String]? {
        var rest = Array(text.utf8)[...]
        var tokens: [String] = []
        while !rest.isEmpty {
            guard let end = endOfToken(rest) else { return nil }
            let isComment = rest.starts(with: "--".utf8) || rest.starts(with: "/*".utf8)
            tokens.append(isComment ? " " : String(decoding: rest[..<end], as: UTF8.self))
            rest = rest[end...]
        }
        return tokens
    }

    private static func endOfToken(_ text: Bytes) -> Int? {
        func starts(_ prefix: String) -> Bool { text.starts(with: prefix.utf8) }
        if starts("--") { return text.prefix { !"\r\n".utf8.contains($0) }.endIndex }
        if starts("/*") { return endOfComment(text) }
        if starts("'") || starts("\"") { return endOfQuote(text, hasEscapes: false) }
        if starts("E'") || starts("e'") { return endOfQuote(text.dropFirst(), hasEscapes: true) }
        if starts("${") { return text.firstRange(of: "}".utf8)?.upperBound ?? text.endIndex }
        if starts("$") { return endOfDollarQuote(text) }
        var rest = text.drop(while: isInWord)
        // A name may contain dollar signs.
        while rest.starts(with: "$".utf8), !rest.starts(with: "${".utf8) {
            rest = rest.dropFirst().drop(while: isInWord)
        }
        return max(rest.startIndex, text.startIndex + 1)
    }

    /// Comments nest.
    private static func endOfComment(_ text: Bytes) -> Int? {
        var rest = text
        var depth = 0
        while !rest.isEmpty {
            let step = rest.starts(with: "/*".utf8) ? 1 : rest.starts(with: "*/".utf8) ? -1 : 0
            rest.removeFirst(step == 0 ? 1 : 2)
            depth += step
            if depth == 0 { return rest.startIndex }
        }
        return nil
    }

    private static func endOfQuote(_ text: Bytes, hasEscapes: Bool) -> Int? {
        var rest = text.dropFirst()
        while let byte = rest.popFirst() {
            let isQuote = byte == text.first
            if isQuote, rest.first != byte { return rest.startIndex }
            if isQuote || (hasEscapes && byte == UInt8(ascii: "\\")) { rest = rest.dropFirst() }
        }
        return nil
    }

    /// A dollar sign that does not begin `$tag$` is a token of its own.
    private static func endOfDollarQuote(_ text: Bytes) -> Int? {
        let rest = text.dropFirst().drop(while: isInWord)
        guard rest.starts(with: "$".utf8) else { return text.startIndex + 1 }
        return rest.dropFirst().firstRange(of: text[...rest.startIndex])?.upperBound
    }

    private static func isInWord(_ byte: UInt8) -> Bool {
        switch Unicode.Scalar(byte) {
        case "a"..."z", "A"..."Z", "0"..."9", "_": true
        case _: byte >= 0x80
        }
    }
}
