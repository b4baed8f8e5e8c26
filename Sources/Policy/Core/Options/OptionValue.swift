/// Where an option's value was said.
package enum OptionMark: Equatable, Sendable {
    case builtIn
    case file(path: String, line: Int)
    case environment(name: String)
    case commandLine(argument: String)

    /// For errors and `--print-config`.
    package var text: String {
        switch self {
        case .builtIn: "default"
        case .file(let path, let line): "\(path):\(line)"
        case .environment(let name): "environment variable \(name)"
        case .commandLine(let argument): "--set \(argument)"
        }
    }
}

/// What a source of options says, whatever the source: a tree of names with scalars and lists at
/// its leaves, each with its mark.
package indirect enum OptionValue: Equatable, Sendable {
    /// An empty or blank text is a missing value, such as an unset template variable leaves.
    case scalar(String, OptionMark)
    /// `""` with its quotes: the option is unset on purpose.
    case cleared(OptionMark)
    case list([String], OptionMark)
    case map([OptionEntry], OptionMark)

    package var mark: OptionMark {
        switch self {
        case .scalar(_, let mark), .cleared(let mark), .list(_, let mark), .map(_, let mark): mark
        }
    }
}

/// A name and its value, in the order in which they were written.
package struct OptionEntry: Equatable, Sendable {
    package var name: String
    package var mark: OptionMark
    package var value: OptionValue

    package init(name: String, mark: OptionMark, value: OptionValue) {
        self.name = name
        self.mark = mark
        self.value = value
    }
}

/// What is wrong with the options; says where and, if it can, what was meant.
package struct OptionError: Error, Equatable, CustomStringConvertible {
    package var mark: OptionMark
    package var problem: String

    package init(_ mark: OptionMark, _ problem: String) {
        self.mark = mark
        self.problem = problem
    }

    package var description: String { "\(mark.text): \(problem.escapedForLog)" }
}

/// One value on its way from a source into the configuration.
struct OptionAssignment {
    var path: [String]
    var value: OptionLeaf
    var mark: OptionMark
    /// The source names the option and gives no value.
    var isMissing = false
}

/// A value without further names in it.
package enum OptionLeaf: Equatable, Sendable {
    case scalar(String)
    case list([String])

    /// A scalar counts as a list: `a,b`, or `[a, "b"]` as the reference page prints it.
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

    /// As it stands in `--print-config`.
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
