import Policy

/// Reads the format of emqx.conf, without includes and substitutions. The caller bounds the size.
/// No error quotes the file, which has passwords.
struct HOCONReader {
    static let remedy = "convert the output of 'emqx ctl conf show' instead"
    /// Bounds the recursion, so that no file can overflow the stack.
    private static let depthMax = 32
    private static let tripleQuote = "\"\"\""
    private static let escapes: [Unicode.Scalar: Unicode.Scalar] = [
        "n": "\n", "r": "\r", "t": "\t", "b": "\u{8}", "f": "\u{C}", "\"": "\"", "\\": "\\",
        "/": "/",
    ]

    private let path: String
    private var rest: Substring.UnicodeScalarView
    private var number = 1

    static func read(_ bytes: [UInt8], path: String) throws(PolicyFileError) -> HOCONValue {
        let lines = try TextFile.lines(bytes, path: path)
        var reader = HOCONReader(lines.map(\.text).joined(separator: "\n"), path: path)
        return try reader.object(depth: 0)
    }

    private init(_ text: String, path: String) {
        self.path = path
        rest = text.unicodeScalars[...]
    }

    private var line: TextLine { TextLine(path: path, number: number, text: "") }
    private var isAtComment: Bool { sees("#") || sees("//") }

    private func failure(_ problem: String) -> PolicyFileError { line.error(problem, Self.remedy) }
    private func sees(_ text: String) -> Bool { rest.starts(with: text.unicodeScalars) }

    private func sees(oneOf text: String) -> Bool {
        text.unicodeScalars.contains { $0 == rest.first }
    }

    private mutating func take(_ text: String) -> Bool {
        guard sees(text) else { return false }
        rest = rest.dropFirst(text.unicodeScalars.count)
        return true
    }

    private mutating func take(until isAtEnd: (HOCONReader) -> Bool) -> String {
        var text = ""
        while !isAtEnd(self), let scalar = rest.popFirst() {
            if scalar == "\n" { number += 1 }
            text.unicodeScalars.append(scalar)
        }
        return text
    }

    /// Skips these characters, and comments.
    private mutating func skip(_ characters: String) {
        while sees(oneOf: characters) || isAtComment {
            _ = take { !$0.sees(oneOf: characters) }
            if isAtComment { _ = take { $0.sees("\n") } }
        }
    }

    /// The object at depth 0 is the file, and has no braces.
    private mutating func object(depth: Int) throws(PolicyFileError) -> HOCONValue {
        let start = line
        var members: [String: HOCONValue] = [:]
        while true {
            skip(" \t\n,")
            if depth == 0 ? rest.isEmpty : take("}") { break }
            let (name, value) = try member(depth: depth + 1)
            members[name] = members[name]?.overridden(by: value) ?? value
        }
        return HOCONValue(content: .object(members), line: start)
    }

    private mutating func member(depth: Int) throws(PolicyFileError) -> (String, HOCONValue) {
        guard depth <= Self.depthMax else { throw failure("is nested too deeply") }
        let name = try quoted() ?? take { $0.sees(oneOf: " \t\n.=:{}[],\"#") }
        if take(".") {
            let (inner, value) = try member(depth: depth + 1)
            return (name, HOCONValue(content: .object([inner: value]), line: value.line))
        }
        skip(" \t\n")
        guard !name.isEmpty, take("=") || take(":") || sees("{") else {
            throw failure(name == "include" ? "includes another file" : "needs NAME = VALUE or }")
        }
        skip(" \t\n")
        return (name, try value(depth: depth))
    }

    private mutating func value(depth: Int) throws(PolicyFileError) -> HOCONValue {
        guard depth <= Self.depthMax else { throw failure("is nested too deeply") }
        let start = line
        if take("{") { return try object(depth: depth) }
        guard take("[") else { return HOCONValue(content: .text(try text()), line: start) }
        var items: [HOCONValue] = []
        while true {
            skip(" \t\n,")
            if take("]") { return HOCONValue(content: .list(items), line: start) }
            items.append(try value(depth: depth + 1))
        }
    }

    private mutating func text() throws(PolicyFileError) -> String {
        if let text = try quoted() { return text }
        let word = take { $0.sees(oneOf: " \t\n,{}[]\"$") || $0.isAtComment }
        if sees("$") { throw failure("has a substitution") }
        if word.isEmpty { throw failure("needs a value or ]") }
        return word
    }

    /// Returns nil if no quote follows.
    private mutating func quoted() throws(PolicyFileError) -> String? {
        let start = line
        var unterminated: PolicyFileError { start.error("has an unterminated quote", "close it") }
        if take(Self.tripleQuote) {
            let text = take { $0.sees(Self.tripleQuote) && !$0.sees(Self.tripleQuote + "\"") }
            guard take(Self.tripleQuote) else { throw unterminated }
            // EMQX marks an indented text with a tilde at each end.
            guard text.hasPrefix("~\n") else { return text }
            return String(text.dropFirst().dropLast(text.hasSuffix("~") ? 1 : 0)).trimmed
        }
        guard take("\"") else { return nil }
        var text = ""
        while true {
            text += take { $0.sees(oneOf: "\"\\\n") }
            if take("\"") { return text }
            guard take("\\") else { throw unterminated }
            guard let escaped = rest.popFirst().flatMap({ Self.escapes[$0] }) else {
                throw line.error("has an escape that Apus cannot read", "write the character")
            }
            text.unicodeScalars.append(escaped)
        }
    }
}
