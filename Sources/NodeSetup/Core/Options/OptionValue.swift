/// The origin of an option's value.
package enum OptionOrigin: Equatable, Sendable {
    case builtIn
    case file(path: String, line: Int)
    case environment(name: String)
    case commandLine(argument: String)

    /// The origin as shown in errors and by `--print-config`.
    package var text: String {
        switch self {
        case .builtIn: "default"
        case .file(let path, let line): "\(path):\(line)"
        case .environment(let name): "environment variable \(name)"
        case .commandLine(let argument): "--set \(Self.withoutSecrets(argument))"
        }
    }

    /// Goes by the name and not by the table of options, so that it also covers unknown options.
    private static func withoutSecrets(_ argument: String) -> String {
        guard let (name, value) = argument.cut(at: "="), !name.contains("://") else {
            return argument.shownAsOptionValue
        }
        let endings = [
            "url", "proxy", "parameter", "header", "secret", "token", "password", "auth",
        ]
        let isSecret = name.lowercased().split(separator: ".").contains { part in
            endings.contains { part.hasSuffix($0) || part.hasSuffix($0 + "s") }
        }
        return "\(name)=\(isSecret ? value.withoutURLSecrets : value.shownAsOptionValue)"
    }
}

/// The content of any option source: a tree of names whose leaves are scalars and lists. Each node
/// records its origin.
package indirect enum OptionValue: Equatable, Sendable {
    /// Empty or blank text counts as a missing value, as left by an unset template variable.
    case scalar(String, OptionOrigin)
    /// A literal `""`, including the quotes: the option is deliberately unset.
    case cleared(OptionOrigin)
    case list([String], OptionOrigin)
    case map([OptionEntry], OptionOrigin)

    package var mark: OptionOrigin {
        switch self {
        case .scalar(_, let mark), .cleared(let mark), .list(_, let mark), .map(_, let mark): mark
        }
    }
}

/// One name and its value in a map. A map keeps its entries in source order.
package struct OptionEntry: Equatable, Sendable {
    package var name: String
    package var mark: OptionOrigin
    package var value: OptionValue

    package init(name: String, mark: OptionOrigin, value: OptionValue) {
        self.name = name
        self.mark = mark
        self.value = value
    }
}

/// A configuration error, with its origin and, where possible, a suggestion.
package struct OptionError: Error, Equatable, CustomStringConvertible {
    package var mark: OptionOrigin
    package var problem: String

    package init(_ mark: OptionOrigin, _ problem: String) {
        self.mark = mark
        self.problem = problem
    }

    package var description: String { "\(mark.text): \(problem.escapedForLog)" }
}

/// One value from a source that is to be assigned to an option.
struct OptionAssignment {
    var path: [String]
    var value: OptionLeaf
    var mark: OptionOrigin
    /// True if the source names the option but gives no value.
    var isMissing = false
}

/// A leaf of the option tree: a scalar or a list.
package enum OptionLeaf: Equatable, Sendable {
    case scalar(String)
    case list([String])

    /// The value as a list. A scalar is parsed as `a,b`, or as `[a, "b"]`, the form that the
    /// reference page prints.
    var items: [String] {
        switch self {
        case .list(let items): items
        case .scalar(let text): Self.items(in: text)
        }
    }

    var isEmpty: Bool { self == .scalar("") || self == .list([]) }

    private static func items(in text: String) -> [String] {
        var list = trimmed(text[...])
        // `[::1]:7947` starts with a bracket too, but does not end with one.
        if list.hasPrefix("["), list.hasSuffix("]") { list = trimmed(list.dropFirst().dropLast()) }
        if list.isEmpty { return [] }
        return list.split(separator: ",", omittingEmptySubsequences: false).map {
            let item = trimmed($0)
            let isQuoted =
                item.count >= 2 && ["\"", "'"].contains(item.first) && item.first == item.last
            return String(isQuoted ? item.dropFirst().dropLast() : item)
        }
    }

    private static func trimmed(_ text: Substring) -> Substring {
        var text = text.drop(while: \.isWhitespace)
        while text.last?.isWhitespace == true { text.removeLast() }
        return text
    }

    /// The value as `--print-config` prints it.
    package var text: String {
        switch self {
        case .scalar(let text): Self.quoted(text)
        case .list(let items): "[" + items.map(Self.quoted).joined(separator: ", ") + "]"
        }
    }

    private static func quoted(_ text: String) -> String {
        let isPlain = text.utf8.allSatisfy {
            ($0 >= 0x30 && $0 <= 0x39) || ($0 | 0x20 >= 0x61 && $0 | 0x20 <= 0x7A)
                || [0x2E, 0x2F, 0x5F, 0x2D].contains($0)
        }
        return isPlain && !text.isEmpty ? text : text.quotedForJSON
    }
}
