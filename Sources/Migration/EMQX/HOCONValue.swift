import Policy

/// A value in a configuration of EMQX 5, with the line on which it begins.
struct HOCONValue {
    /// Numbers and flags are text, because EMQX takes them with or without quotes.
    enum Content {
        case text(String)
        case list([HOCONValue])
        case object([String: HOCONValue])
    }

    let content: Content
    let line: TextLine

    var text: String? { if case .text(let text) = content { text } else { nil } }

    /// EMQX takes a single value in place of a list.
    var items: [HOCONValue] { if case .list(let items) = content { items } else { [self] } }

    /// Sorted by name. Only an object has any.
    var members: [(key: String, value: HOCONValue)] {
        if case .object(let members) = content { members.sorted { $0.key < $1.key } } else { [] }
    }

    subscript(name: String) -> HOCONValue? {
        if case .object(let members) = content { members[name] } else { nil }
    }

    /// Two objects under one name are merged. Any other later value replaces the earlier one.
    func overridden(by later: HOCONValue) -> HOCONValue {
        guard case .object(let old) = content, case .object(let new) = later.content else {
            return later
        }
        return HOCONValue(content: .object(old.merging(new) { $0.overridden(by: $1) }), line: line)
    }

    func required(_ name: String) throws(PolicyFileError) -> String {
        guard let text = self[name]?.text, !text.isEmpty else {
            throw line.error("the section has no \(name)", HOCONReader.remedy)
        }
        return text
    }

    /// Returns nil if the member is absent.
    func choice(_ name: String, of words: [String]) throws(PolicyFileError) -> String? {
        guard let member = self[name] else { return nil }
        guard let text = member.text, words.contains(text) else {
            throw member.line.error(
                "\(name) has a value that cannot be converted",
                "Apus converts " + words.joined(separator: ", "))
        }
        return text
    }

    func flag(_ name: String) throws(PolicyFileError) -> Bool? {
        try choice(name, of: ["true", "false"]).flatMap { Bool($0) }
    }
}
