import Base
import NodeSetup
import Policy

/// Parses a YAML file into a format-independent `OptionValue` tree that records the line of every
/// value.
package struct ConfigurationFile {
    private static let bytesMax = 16 << 20
    /// The maximum number of values after alias expansion. Without it, a few nested aliases could
    /// expand to billions.
    private static let valuesMax = 2_000_000
    /// The maximum size of all names and values after alias expansion.
    private static let expandedBytesMax = 64 << 20

    private let path: String
    private var allowsNestedLists = false
    private var valueCount = 0
    private var expandedBytes = 0

    private init(path: String) { self.path = path }

    /// Reads and parses a file.
    package static func load(_ path: String) throws(OptionError) -> OptionValue {
        let bytes: [UInt8]
        do throws(FileError) {
            bytes = try FileBytes.read(path, limit: bytesMax)
        } catch {
            throw OptionError(.file(path: path, line: 1), error.problem)
        }
        do {
            try ForeignFile.refuse(bytes, path: path)
        } catch {
            throw OptionError(.file(path: path, line: 1), "\(error.problem); \(error.remedy)")
        }
        return try parse(bytes, path: path)
    }

    /// Parses the text of a file. `path` is used in error messages.
    package static func parse(_ text: String, path: String) throws(OptionError) -> OptionValue {
        try parse(Array(text.utf8), path: path)
    }

    /// Parses the bytes of a file. `path` is used in error messages.
    /// With `allowsNestedLists`, a list becomes a map whose names are empty.
    /// With `dropsCommentLines`, a line that begins with `#` is a comment even inside a value. That
    /// also holds for a file that is not YAML otherwise.
    package static func parse(
        _ bytes: [UInt8], path: String, allowsNestedLists: Bool = false,
        dropsCommentLines: Bool = false
    ) throws(OptionError) -> OptionValue {
        var file = ConfigurationFile(path: path)
        file.allowsNestedLists = allowsNestedLists
        let source: YAMLText
        do throws(PolicyFileError) {
            source = try YAMLText(bytes, path: path, dropsCommentLines: dropsCommentLines)
        } catch {
            throw file.error(error.line ?? 1, "\(error.problem); \(error.remedy)")
        }
        let root: YAMLNode?
        do {
            root = try YAMLParser.parse(source.text)
        } catch {
            guard !dropsCommentLines else { throw file.error(error.line, error.problem) }
            return try parse(
                bytes, path: path, allowsNestedLists: allowsNestedLists, dropsCommentLines: true)
        }
        guard let root else { return .map([], file.mark(1)) }
        return try file.convert(root, line: 1)
    }

    private func mark(_ line: Int) -> OptionOrigin { .file(path: path, line: line) }

    private func error(_ line: Int, _ problem: String) -> OptionError {
        OptionError(mark(line), problem)
    }

    /// `line` is where the node is used, which differs from its own line if it is an alias.
    private mutating func convert(_ node: YAMLNode, line: Int) throws(OptionError) -> OptionValue {
        try count(node, line: line)
        switch node.content {
        case .scalar(let scalar):
            if scalar.text.isEmpty, !scalar.isPlain { return .cleared(mark(node.line)) }
            return .scalar(try text(of: scalar, line: node.line), mark(node.line))
        case .sequence(let sequence)
        where allowsNestedLists && !sequence.isEmpty:
            var items: [OptionEntry] = []
            for item in sequence {
                items.append(
                    OptionEntry(
                        name: "", mark: mark(item.line), value: try convert(item, line: line)))
            }
            return .map(items, mark(node.line))
        case .sequence(let sequence):
            var items: [String] = []
            for item in sequence {
                guard let scalar = item.scalar else {
                    throw error(node.line, "a list may contain only plain values")
                }
                try count(item, line: node.line)
                items.append(try text(of: scalar, line: item.line))
            }
            return .list(items, mark(node.line))
        case .mapping(let pairs): return .map(try entries(of: pairs, line: line), mark(node.line))
        }
    }

    private mutating func count(_ node: YAMLNode, line: Int) throws(OptionError) {
        valueCount += 1
        guard valueCount <= Self.valuesMax else {
            throw error(line, "the file expands to more than \(Self.valuesMax) values")
        }
        try count(bytes: node.scalar?.text.utf8.count ?? 0, line: line)
    }

    private mutating func count(bytes: Int, line: Int) throws(OptionError) {
        expandedBytes += bytes
        guard expandedBytes > Self.expandedBytesMax else { return }
        throw error(line, "the file expands to more than \(Self.expandedBytesMax) bytes")
    }

    /// A mapping's own keys override merged ones (`<<`). An earlier merge overrides a later one.
    private mutating func entries(
        of pairs: [(key: YAMLNode, value: YAMLNode)], line: Int
    ) throws(OptionError) -> [OptionEntry] {
        var own: [OptionEntry] = []
        var merged: [OptionEntry] = []
        for (key, value) in pairs {
            guard let name = key.scalar else {
                throw error(line, "an option's name must be a plain word")
            }
            let line = key.line
            if name.isMergeKey {
                merged += try mergedEntries(value, line: line)
                continue
            }
            try count(bytes: name.text.utf8.count, line: line)
            try checkPasted(name, line: line)
            own.append(
                OptionEntry(
                    name: name.text, mark: mark(line), value: try convert(value, line: line)))
        }
        var names = Set(own.map(\.name))
        return merged.filter { names.insert($0.name).inserted } + own
    }

    private mutating func mergedEntries(
        _ node: YAMLNode, line: Int
    ) throws(OptionError) -> [OptionEntry] {
        let sources = if case .sequence(let items) = node.content { items } else { [node] }
        var merged: [OptionEntry] = []
        for source in sources {
            guard case .mapping(let pairs) = source.content else {
                throw error(line, "'<<' needs a mapping or a list of mappings, such as *name")
            }
            try count(source, line: line)
            merged += try entries(of: pairs, line: line)
        }
        return merged
    }

    /// Returns a scalar's text. YAML's spellings of null yield an empty string.
    private func text(of scalar: YAMLNode.Scalar, line: Int) throws(OptionError) -> String {
        try checkPasted(scalar, line: line)
        let isNull = scalar.isPlain && ["~", "null", "Null", "NULL"].contains(scalar.text)
        return isNull ? "" : scalar.text
    }

    private func checkPasted(_ scalar: YAMLNode.Scalar, line: Int) throws(OptionError) {
        guard scalar.isPlain else { return }
        if scalar.text.unicodeScalars.first?.isCurlyQuote == true {
            throw error(line, "has curly quotes; use straight double quotes (\")")
        }
        if scalar.text.unicodeScalars.contains(where: \.isInvisible) {
            let shown = scalar.text.shownAsOptionValue
            throw error(line, "'\(shown)' has an invisible character; remove it")
        }
    }
}
