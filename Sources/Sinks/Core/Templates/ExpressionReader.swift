import Base
import Policy

/// Reads the fields, literals and symbols of a condition or a placeholder.
struct ExpressionReader {
    private(set) var rest: ArraySlice<UInt8>

    /// Whether the definition has `forEach`.
    private let allowsItems: Bool

    init(_ text: ArraySlice<UInt8>, allowsItems: Bool = false) {
        rest = text
        self.allowsItems = allowsItems
    }

    var isAtEnd: Bool { rest.allSatisfy(\.isBlank) }

    func expected(_ what: String) -> DefinitionError {
        let place = isAtEnd ? "its end" : String(lossy: rest).trimmed.excerpt
        return DefinitionError("cannot be understood at \(place)", "write \(what) there")
    }

    /// Takes a symbol, or a whole word in any case.
    mutating func take(_ token: String) -> Bool {
        rest = rest.drop(while: \.isBlank)
        let next = token.isWord(orHas: "") ? nextWord : rest.prefix(token.utf8.count)
        guard String(lossy: next).lowercased() == token else { return false }
        rest.removeFirst(next.count)
        return true
    }

    mutating func require(_ token: String) throws(DefinitionError) {
        guard take(token) else { throw expected(token) }
    }

    /// Takes a number, a string in single or double quotes, `true`, `false` or `null`.
    mutating func literal() -> FieldValue? {
        if take("true") { return .yes }
        if take("false") { return .no }
        if take("null") { return .null }
        let quote = UInt8(ascii: "'")
        if rest.first == quote, let end = rest.dropFirst().firstIndex(of: quote) {
            defer { rest = rest[(end + 1)...] }
            return FieldValue(.text, rest[..<end].dropFirst())
        }
        let count = rest.withUnsafeBytes { bytes in
            var scanner = JSONScanner(bytes)
            let isValid = bytes.first?.scalar == "\"" ? scanner.string() : scanner.number()
            return isValid ? scanner.offset : 0
        }
        defer { rest.removeFirst(count) }
        return FieldValue(json: rest.prefix(count))
    }

    /// Takes a name, which may be empty, if an opening parenthesis follows it.
    mutating func callName() -> String? {
        rest = rest.drop(while: \.isBlank)
        let name = nextWord
        guard rest.dropFirst(name.count).first?.scalar == "(" else { return nil }
        rest.removeFirst(name.count + 1)
        return String(lossy: name)
    }

    mutating func field() throws(DefinitionError) -> MessageField {
        let name = String(lossy: try word("a field, such as topic or payload.temperature,"))
        if name == "topic", take("[") {
            let index = try index()
            let field: MessageField = take(":") ? .levels(from: index) : .level(index)
            try require("]")
            return field
        }
        if name == "property" {
            guard case .member(let name) = try step() else { throw expected(".NAME") }
            return .userProperty(name)
        }
        var path: [MessageField.Step] = []
        while ["payload", "item", "sparkplug"].contains(name), let step = try step() {
            path.append(step)
        }
        if name == "sparkplug" { return .sparkplug(path) }
        if name == "item" || name == "index" {
            guard allowsItems else {
                throw DefinitionError("uses \(name)", "add forEach, or use a field of the message")
            }
            return name == "item" ? .item(path) : .index
        }
        if !path.isEmpty { return .json(path) }
        if let known = MessageField.named.first(where: { $0.key == name }) { return known.value }
        let names = MessageField.named.map(\.key) + ["topic[N]", "payload.NAME", "property.NAME"]
        throw DefinitionError(
            "has the unknown field \(name.excerpt)", DefinitionError.suggest(names, for: name))
    }

    private var nextWord: ArraySlice<UInt8> {
        rest.prefix { $0.isLetterOrDigit || $0 >= 0x80 || "_-".utf8.contains($0) }
    }

    private mutating func word(_ what: String) throws(DefinitionError) -> [UInt8] {
        rest = rest.drop(while: \.isBlank)
        let word = Array(nextWord)
        // A pasted no-break space would become part of a name that no message has.
        guard !word.isEmpty, !String(lossy: word).unicodeScalars.contains(where: \.isPadding) else {
            throw expected(word.isEmpty ? what : "a name without invisible characters")
        }
        rest.removeFirst(word.count)
        return word
    }

    private mutating func index() throws(DefinitionError) -> Int {
        let digits = rest.prefix(while: \.isDecimalDigit)
        guard let index = Int(String(lossy: digits)) else { throw expected("a number from 0") }
        rest.removeFirst(digits.count)
        return index
    }

    private mutating func step() throws(DefinitionError) -> MessageField.Step? {
        if take(".") { return .member(try word("a name")) }
        guard take("[") else { return nil }
        let step: MessageField.Step
        if rest.first?.isDecimalDigit == true {
            step = .item(try index())
        } else {
            guard let name = literal(), name.kind == .text else {
                throw expected("a number from 0, or a name in quotes,")
            }
            step = .member(Array(name.bytes))
        }
        try require("]")
        return step
    }
}
