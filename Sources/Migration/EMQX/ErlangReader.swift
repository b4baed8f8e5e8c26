import Policy

/// Reads terms that each end with a full stop. `%` begins a comment. The caller bounds the size.
/// No error quotes a line, because the file may be a configuration with passwords.
struct ErlangReader {
    /// Bounds the recursion, so that no file can overflow the stack.
    private static let depthMax = 32

    private let path: String
    private var lines: ArraySlice<TextFile.RawLine>
    /// The unread part of the current line.
    private var rest = "".unicodeScalars[...]
    private var lineLength = 0

    init(_ bytes: [UInt8], path: String) throws(PolicyFileError) {
        let text = try TextFile.text(bytes, path: path)
        self.path = path
        lines = TextFile.rawLines(text)[...]
    }

    mutating func next() throws(PolicyFileError) -> (term: ErlangTerm, line: TextLine)? {
        skipSpace()
        guard !rest.isEmpty else { return nil }
        let line = line
        let term = try term(depth: 0)
        guard take(".") else { throw line.error("the rule does not end with '.'", "add it") }
        return (term, line)
    }

    private var line: TextLine { TextLine(path: path, number: lines.startIndex, text: "") }

    private mutating func skipSpace() {
        while true {
            rest = rest.drop(while: \.isPadding)
            if rest.first == "%" { rest = rest.prefix(0) }
            guard rest.isEmpty, let next = lines.popFirst() else { return }
            rest = String(decoding: next.content, as: UTF8.self).unicodeScalars[...]
            lineLength = rest.count
            // Not Erlang, but the comment of EMQX's other files.
            if rest.starts(with: "# ".unicodeScalars) { rest = rest.prefix(0) }
        }
    }

    private mutating func take(_ token: String) -> Bool {
        skipSpace()
        guard rest.starts(with: token.unicodeScalars) else { return false }
        rest = rest.dropFirst(token.count)
        return true
    }

    private func expected(_ what: String) -> PolicyFileError {
        line.error(
            "needs \(what) at column \(lineLength - rest.count + 1)",
            "a rule of EMQX looks like {allow, all, publish, [\"a/#\"]}.")
    }

    private mutating func term(depth: Int) throws(PolicyFileError) -> ErlangTerm {
        guard depth < Self.depthMax else { throw line.error("is nested too deeply", "simplify it") }
        if take("{") { return .tuple(try items(until: "}", depth: depth)) }
        guard depth > 0 else { throw expected("'{'") }
        if take("[") { return .list(try items(until: "]", depth: depth)) }
        if take("\"") { return .text(try quoted(until: "\"")) }
        if take("'") { return .word(try quoted(until: "'")) }
        if take("<<") {
            let content = try term(depth: depth + 1)
            _ = take("/utf8")
            guard content.text != nil, take(">>") else { throw expected("a string and '>>'") }
            return content
        }
        let word = rest.prefix { $0.isASCII && $0.properties.isXIDContinue }
        guard !word.isEmpty else { throw expected("a value") }
        rest = rest.dropFirst(word.count)
        return .word(String(word))
    }

    private mutating func items(until end: String, depth: Int) throws(PolicyFileError)
        -> [ErlangTerm]
    {
        var items: [ErlangTerm] = []
        while !take(end) {
            guard items.isEmpty || take(",") else { throw expected("',' or '\(end)'") }
            items.append(try term(depth: depth + 1))
        }
        return items
    }

    private mutating func quoted(until end: Unicode.Scalar) throws(PolicyFileError) -> String {
        var text = ""
        while var scalar = rest.popFirst() {
            if scalar == end {
                try line.checkUnquotable(text)
                return text
            }
            if scalar == "\u{FFFD}" {
                throw line.error("is not UTF-8 text", "save the file as UTF-8")
            }
            if scalar == "\\", let escaped = rest.popFirst() {
                guard !escaped.properties.isXIDContinue, escaped != "^" else {
                    throw line.error("has the escape \\\(escaped)", "write the character itself")
                }
                scalar = escaped
            }
            text.unicodeScalars.append(scalar)
        }
        throw line.error("has an unterminated quote", "close it")
    }
}
