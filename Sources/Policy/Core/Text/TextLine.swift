import Base

/// One line of an operator's text file, with its position for error messages.
package struct TextLine: Sendable {
    /// A word of a rule or ban, without its quotes.
    struct Word {
        var text = ""
        /// True if the word begins with a double quote. Such a word is never a keyword or a
        /// condition.
        var isQuoted = false
        /// The number of quoted parts, and how many of them are `""`.
        var quotedCount = 0
        var emptyQuotedCount = 0
    }

    package let path: String
    /// The 1-based line number.
    package let number: Int
    package let text: String

    package init(path: String, number: Int, text: String) {
        self.path = path
        self.number = number
        self.text = text
    }

    /// An error or a warning about this line.
    package func error(_ problem: String, _ remedy: String) -> PolicyFileError {
        PolicyFileError(path: path, line: number, problem: problem, remedy: remedy)
    }

    /// The error for a word that is not one of `known`. It suggests the closest known word.
    func unknown(
        _ kind: String, _ word: String, known: [String], aliases: [String: String] = [:],
        hint: String = ""
    ) -> PolicyFileError {
        let closest = aliases[word.lowercased()] ?? EditDistance.closest(to: word, in: known)
        let remedy =
            closest.map { "did you mean '\($0)'?" }
            ?? "write one of: \(known.joined(separator: ", "))."
        return error(
            "unknown \(kind) \(word.excerpt)", hint.isEmpty ? remedy : "\(remedy) \(hint)")
    }

    /// Splits the line at whitespace outside double quotes. Inside double quotes every character
    /// is literal; with `hasEscapes`, a backslash there makes the next character literal.
    func words(hasEscapes: Bool) throws(PolicyFileError) -> [Word] {
        var words: [Word] = []
        var current: Word?
        var rest = text.unicodeScalars[...]
        while let scalar = rest.popFirst() {
            if scalar.isSpace {
                if let word = current.take() { words.append(word) }
                continue
            }
            var word = current.take() ?? Word(isQuoted: scalar == "\"")
            if scalar == "\"" {
                let part = try quotedPart(&rest, hasEscapes: hasEscapes)
                word.text += part
                word.quotedCount += 1
                if part.isEmpty { word.emptyQuotedCount += 1 }
            } else {
                try checkUnquoted(scalar, after: word.text.unicodeScalars.last)
                word.text.unicodeScalars.append(scalar)
            }
            current = word
        }
        return words + (current.map { [$0] } ?? [])
    }

    /// Rejects invisible characters and curly quotes, which typically come from copy and paste, in
    /// a name or topic of a format that has no quoting.
    package func checkUnquotable(_ value: String) throws(PolicyFileError) {
        if let scalar = value.unicodeScalars.first(where: \.isInvisible) { throw invisible(scalar) }
        if value.unicodeScalars.first?.isCurlyQuote == true {
            throw error("has curly quotes", "remove them; this file format has no quoting")
        }
    }

    private func quotedPart(
        _ rest: inout Substring.UnicodeScalarView, hasEscapes: Bool
    ) throws(PolicyFileError) -> String {
        var part = ""
        while let scalar = rest.popFirst() {
            if scalar == "\"" { return part }
            let escaped = hasEscapes && scalar == "\\" ? rest.popFirst() : nil
            part.unicodeScalars.append(escaped ?? scalar)
        }
        if text.unicodeScalars.contains(where: \.isCurlyQuote) { throw curlyQuotes }
        throw error("has an unterminated quote", "close it with \"")
    }

    /// A rule with one of these characters would load and then match nothing.
    private func checkUnquoted(
        _ scalar: Unicode.Scalar, after previous: Unicode.Scalar?
    ) throws(PolicyFileError) {
        if scalar.isCurlyQuote { throw curlyQuotes }
        if scalar.isInvisible { throw invisible(scalar) }
        if scalar == "'" || scalar == "`", previous == nil || previous == "=" || previous == "," {
            throw error("has single quotes", "use double quotes (\")")
        }
        if scalar == "{", previous == "$" {
            throw error(
                "has a placeholder of the form ${...}, which Apus does not expand",
                "in a topic filter write %c for the client id, %u for the user, %t for the tenant")
        }
    }

    private var curlyQuotes: PolicyFileError {
        error("has curly quotes", "use straight double quotes (\")")
    }

    private func invisible(_ scalar: Unicode.Scalar) -> PolicyFileError {
        let digits = String(scalar.value, radix: 16, uppercase: true)
        let padding = String(repeating: "0", count: max(0, 4 - digits.count))
        return error("has the invisible character U+\(padding)\(digits)", "remove it")
    }
}
