import Base
import Policy
import Yams

/// Parses a YAML file into a format-independent `OptionValue` tree that records the line of every
/// value.
package struct ConfigurationFile {
    private static let bytesMax = 16 << 20
    /// The maximum number of values after alias expansion. Without it, a few nested aliases could
    /// expand to billions.
    private static let valuesMax = 2_000_000

    private let path: String
    private var valueCount = 0

    private init(path: String) { self.path = path }

    /// Reads and parses a file.
    package static func load(_ path: String) throws(OptionError) -> OptionValue {
        let bytes: [UInt8]
        do throws(FileError) {
            bytes = try FileBytes.read(path, limit: bytesMax)
        } catch {
            throw OptionError(.file(path: path, line: 1), error.problem)
        }
        return try parse(bytes, path: path)
    }

    /// Parses the text of a file. `path` is used in error messages.
    package static func parse(_ text: String, path: String) throws(OptionError) -> OptionValue {
        try parse(Array(text.utf8), path: path)
    }

    /// Parses the bytes of a file. `path` is used in error messages.
    package static func parse(_ bytes: [UInt8], path: String) throws(OptionError) -> OptionValue {
        var file = ConfigurationFile(path: path)
        let source: YAMLText
        do throws(PolicyFileError) {
            source = try YAMLText(bytes, path: path)
        } catch {
            throw file.error(error.line ?? 1, "\(error.problem); \(error.remedy)")
        }
        let root: Node?
        do {
            root = try Yams.compose(yaml: source.text)
        } catch {
            throw file.syntaxError(error, in: source)
        }
        guard let root else { return .map([], file.mark(1)) }
        return try file.convert(root, line: 1)
    }

    private func mark(_ line: Int) -> OptionOrigin { .file(path: path, line: line) }

    private func error(_ line: Int, _ problem: String) -> OptionError {
        OptionError(mark(line), problem)
    }

    private mutating func convert(_ node: Node, line: Int) throws(OptionError) -> OptionValue {
        try count(line)
        switch node {
        case .scalar(let scalar):
            let line = scalar.mark?.line ?? line
            if scalar.string.isEmpty, scalar.style != .plain { return .cleared(mark(line)) }
            return .scalar(try text(of: scalar, line: line), mark(line))
        case .sequence(let sequence):
            let line = sequence.mark?.line ?? line
            var items: [String] = []
            for item in sequence {
                guard case .scalar(let scalar) = item else {
                    throw error(line, "a list may contain only plain values")
                }
                try count(line)
                items.append(try text(of: scalar, line: scalar.mark?.line ?? line))
            }
            return .list(items, mark(line))
        case .mapping(let mapping):
            return .map(try entries(of: mapping, line: line), mark(mapping.mark?.line ?? line))
        case .alias: throw error(line, "the alias does not refer to an anchor")
        }
    }

    private mutating func count(_ line: Int) throws(OptionError) {
        valueCount += 1
        guard valueCount > Self.valuesMax else { return }
        throw error(line, "the file expands to more than \(Self.valuesMax) values")
    }

    /// A mapping's own keys override merged ones (`<<`). An earlier merge overrides a later one.
    private mutating func entries(
        of mapping: Node.Mapping, line: Int
    ) throws(OptionError) -> [OptionEntry] {
        var own: [OptionEntry] = []
        var merged: [OptionEntry] = []
        for (key, value) in mapping {
            guard case .scalar(let name) = key else {
                throw error(line, "an option's name must be a plain word")
            }
            let line = name.mark?.line ?? line
            if name.string == "<<", name.style == .plain {
                merged += try mergedEntries(value, line: line)
                continue
            }
            try checkPasted(name, line: line)
            own.append(
                OptionEntry(
                    name: name.string, mark: mark(line), value: try convert(value, line: line)))
        }
        var names = Set(own.map(\.name))
        return merged.filter { names.insert($0.name).inserted } + own
    }

    private mutating func mergedEntries(
        _ node: Node, line: Int
    ) throws(OptionError) -> [OptionEntry] {
        var merged: [OptionEntry] = []
        for source in node.sequence.map({ Array($0) }) ?? [node] {
            guard case .mapping(let mapping) = source else {
                throw error(line, "'<<' needs a mapping or a list of mappings, such as *name")
            }
            try count(line)
            merged += try entries(of: mapping, line: line)
        }
        return merged
    }

    /// Returns a scalar's text. YAML's spellings of null yield an empty string.
    private func text(of scalar: Node.Scalar, line: Int) throws(OptionError) -> String {
        try checkPasted(scalar, line: line)
        let isNull =
            scalar.style == .plain && ["~", "null", "Null", "NULL"].contains(scalar.string)
        return isNull ? "" : scalar.string
    }

    private func checkPasted(_ scalar: Node.Scalar, line: Int) throws(OptionError) {
        guard scalar.style == .plain else { return }
        if scalar.string.unicodeScalars.first?.isCurlyQuote == true {
            throw error(line, "has curly quotes; use straight double quotes (\")")
        }
        if scalar.string.unicodeScalars.contains(where: \.isInvisible) {
            throw error(line, "'\(scalar.string)' has an invisible character; remove it")
        }
    }

    private func syntaxError(_ cause: any Error, in source: YAMLText) -> OptionError {
        switch cause as? YamlError {
        case .scanner(_, let problem, let mark, _), .parser(_, let problem, let mark, _),
            .composer(_, let problem, let mark, _):
            return error(mark.line, "is not YAML: " + problem)
        case .duplicatedKeysInMapping(let keys, let context):
            let (key, first) = (keys.first ?? "", context.mark)
            return error(
                source.line(repeating: key, after: first.line, column: first.column) ?? first.line,
                "'\(key)' appears twice (first on line \(first.line)); merge the two")
        case .reader(let problem, let offset, _, let text):
            let before = text.prefix(max(offset ?? 0, 0))
            return error(before.count { $0 == "\n" } + 1, "is not YAML: " + problem)
        default: return error(1, "is not YAML: \(cause)")  // foreign enum
        }
    }
}
