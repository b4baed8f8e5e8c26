import FoundationEssentials
import MQTT
import NodeSetup
import Policy

/// One mapping of a scenario file. Every error names its line.
struct ScenarioFields {
    let mark: OptionOrigin
    let entries: [OptionEntry]

    /// `names` are the allowed fields, or nil if the file chooses them.
    init(_ value: OptionValue, _ names: [String]?) throws {
        guard case .map(let entries, let mark) = value, entries.first?.name != "" else {
            throw OptionError(
                value.mark, "expected fields of the form \(names?.first ?? "NAME"): VALUE")
        }
        (self.entries, self.mark) = (entries, mark)
        var seen: Set<String> = []
        for entry in entries {
            guard seen.insert(entry.name).inserted else {
                throw OptionError(entry.mark, "'\(entry.name)' appears twice")
            }
            guard let names, !names.contains(entry.name) else { continue }
            throw OptionError(
                entry.mark, "unknown field '\(entry.name)'; use \(names.joined(separator: ", "))")
        }
    }

    subscript(name: String) -> OptionValue? { entries.first { $0.name == name }?.value }

    func error(_ name: String, _ problem: String) -> OptionError {
        OptionError(entries.first { $0.name == name }?.mark ?? mark, "\(name) \(problem)")
    }

    func fields(_ name: String, _ names: [String]?) throws -> ScenarioFields? {
        try self[name].map { try ScenarioFields($0, names) }
    }

    /// A single value counts as a list of one.
    func list(_ name: String) -> [OptionValue] {
        guard let value = self[name] else { return [] }
        if case .list = value { return [] }
        if case .map(let items, _) = value, items.first?.name == "" { return items.map(\.value) }
        return [value]
    }

    /// Replaces `${NAME}` and `${NAME:-default}` by environment variables.
    static func text(_ value: OptionValue, expands: Bool = true) throws -> String {
        if case .cleared = value { return "" }
        if case .scalar("", _) = value { throw OptionError(value.mark, "the value is missing") }
        guard case .scalar(let whole, _) = value, whole.utf8.count < 1 << 20 else {
            throw OptionError(
                value.mark, "expected one value; put text that begins with {, [ or # in quotes")
        }
        var (result, rest) = ("", whole[...])
        while expands, let start = rest.firstRange(of: "${"),
            let end = rest[start.upperBound...].firstIndex(of: "}")
        {
            let inner = rest[start.upperBound..<end]
            let divider = inner.firstRange(of: ":-")
            let name = String(inner[..<(divider?.lowerBound ?? end)])
            guard
                let found = ProcessInfo.processInfo.environment[name]
                    ?? divider.map({ String(inner[$0.upperBound...]) })
            else {
                throw OptionError(value.mark, "the environment variable \(name) is not set")
            }
            result += rest[..<start.lowerBound] + found
            rest = rest[end...].dropFirst()
        }
        return result + rest
    }

    func text(_ name: String) throws -> String? {
        try value(name, "at most 16,384 bytes long") { $0.utf8.count <= 16_384 ? $0 : nil }
    }

    func value<Value>(_ name: String, _ expected: String, _ parse: (String) -> Value?) throws
        -> Value?
    {
        guard let given = self[name] else { return nil }
        guard let value = parse(try Self.text(given)) else {
            throw error(name, "must be \(expected)")
        }
        return value
    }

    func whole(_ name: String, _ range: ClosedRange<Int>) throws -> Int? {
        try value(name, "a whole number from \(range.lowerBound) to \(range.upperBound)") {
            Int($0).flatMap { range.contains($0) ? $0 : nil }
        }
    }

    /// 0, or at least a thousandth.
    func number(_ name: String, atMost most: Int = 100_000_000) throws -> Double? {
        try value(name, "a number from 0 to \(most)") {
            Double($0).flatMap { $0 == 0 || (0.001...Double(most)).contains($0) ? $0 : nil }
        }
    }

    func size(_ name: String) throws -> Int? {
        try value(name, "a size from 16 bytes to 255MiB, such as 64KiB") {
            Units.bytes($0).flatMap { (16...255 << 20).contains($0) ? $0 : nil }
        }
    }

    func duration(_ name: String) throws -> Duration? {
        try value(name, "a duration of at most a year, such as 30s") { text in
            (Units.duration(text) ?? Units.duration(text + "s")).flatMap {
                $0 <= .seconds(366 * 86_400) ? $0 : nil
            }
        }
    }

    func flag(_ name: String) throws -> Bool? { try value(name, "true or false", Units.flag) }

    func choice(_ name: String, _ words: [String]) throws -> String? {
        try value(name, "one of " + words.joined(separator: ", ")) { words.contains($0) ? $0 : nil }
    }

    func qos() throws -> QoS {
        try value("qos", "0, 1 or 2") { UInt8($0).flatMap(QoS.init) } ?? .atLeastOnce
    }

    /// A relative path starts at the scenario's folder.
    func path(_ name: String) throws -> String? {
        guard let given = try text(name), case .file(let own, _) = mark else { return nil }
        guard !given.hasPrefix("/"), let slash = own.lastIndex(of: "/") else { return given }
        return own[...slash] + given
    }
}
