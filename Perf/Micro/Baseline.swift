/// The cost ceilings of the operations: the table that `check` enforces and `baselines` writes.
///
/// ```
///   # comments
///   scenario   instructions   mallocs   bytes   retains   releases
/// ```
/// A line that cannot be parsed, a scenario without a line, and a line without a scenario are all
/// errors, so that no ceiling is lost unnoticed.
package struct Baseline: Equatable, Sendable {
    /// The allowed margin above a ceiling, for differences between adjacent compiler or C library
    /// releases.
    package enum Tolerance {
        package static let instructions = (share: 0.03, plus: 2.0)
        package static let mallocs = (share: 0.01, plus: 0.01)
        package static let bytes = (share: 0.03, plus: 8.0)
        package static let references = (share: 0.01, plus: 0.02)
    }

    package private(set) var ceilings: [String: Cost] = [:]

    package init(_ measured: [(name: String, cost: Cost)]) {
        for (name, cost) in measured { ceilings[name] = cost }
    }

    /// Parses the table. `faults` lists its errors.
    package static func read(_ text: String) -> (Baseline, faults: [String]) {
        var baseline = Baseline([])
        var faults: [String] = []
        for line in text.split(separator: "\n") where !line.hasPrefix("#") {
            let words = line.split(separator: " ")
            if words.isEmpty { continue }
            guard let cost = cost(Array(words.dropFirst())) else {
                faults.append("cannot parse line: \(line)")
                continue
            }
            if baseline.ceilings.updateValue(cost, forKey: String(words[0])) != nil {
                faults.append("\(words[0]) is listed twice")
            }
        }
        return (baseline, faults)
    }

    /// A dash means that instructions were not counted.
    private static func cost(_ words: [Substring]) -> Cost? {
        let numbers = words.map { Double($0).flatMap { $0.isFinite ? $0 : nil } }
        guard numbers.count == 5, numbers[0] != nil || words[0] == "-", let mallocs = numbers[1],
            let bytes = numbers[2], let retains = numbers[3], let releases = numbers[4]
        else { return nil }
        return Cost(
            instructions: numbers[0], mallocs: mallocs, bytes: bytes, retains: retains,
            releases: releases)
    }

    /// Describes each value of `measured` that exceeds its ceiling. Empty if none does.
    package func exceeded(by measured: Cost, of name: String) -> [String] {
        guard let ceiling = ceilings[name] else { return ["no ceiling; run make bench-baselines"] }
        var found: [String] = []
        func hold(
            _ what: String, _ value: Double, _ limit: Double,
            _ tolerance: (share: Double, plus: Double)
        ) {
            guard value > limit * (1 + tolerance.share) + tolerance.plus else { return }
            found.append("\(Output.plain(value)) \(what) above \(Output.plain(limit))")
        }
        switch (measured.instructions, ceiling.instructions) {
        case (let value?, let limit?): hold("instructions", value, limit, Tolerance.instructions)
        case (nil, .some): found.append("instructions were not counted")
        case (.some, nil): found.append("no ceiling for instructions; run make bench-baselines")
        case (nil, nil): break
        }
        hold("mallocs", measured.mallocs, ceiling.mallocs, Tolerance.mallocs)
        hold("bytes", measured.bytes, ceiling.bytes, Tolerance.bytes)
        hold("retains", measured.retains, ceiling.retains, Tolerance.references)
        hold("releases", measured.releases, ceiling.releases, Tolerance.references)
        return found
    }

    /// Whether the ceiling is so far above the measured cost that it should be lowered.
    package func isTooLoose(to measured: Cost, of name: String) -> Bool {
        guard let ceiling = ceilings[name] else { return false }
        return exceeded(by: measured, of: name).isEmpty
            && !Baseline([(name, measured)]).exceeded(by: ceiling, of: name).isEmpty
    }

    /// Formats the table, with its rows in the given order.
    package static func text(_ measured: [(name: String, cost: Cost)], heading: String) -> String {
        let titles = ["scenario", "instructions", "mallocs", "bytes", "retains", "releases"]
        var text = heading.split(separator: "\n").map { "# \($0)\n" }.joined()
        text += "#\n" + row(["# " + titles[0]] + titles.dropFirst())
        return text + measured.map { row($0.name, $0.cost) }.joined()
    }

    static func row(_ name: String, _ cost: Cost) -> String {
        row([
            name, cost.instructions.map { Output.plain(max(0, $0), decimals: 1) } ?? "-",
            Output.plain(max(0, cost.mallocs), decimals: 3),
            Output.plain(max(0, cost.bytes), decimals: 1),
            Output.plain(max(0, cost.retains), decimals: 3),
            Output.plain(max(0, cost.releases), decimals: 3),
        ])
    }

    private static func row(_ cells: [String]) -> String {
        Output.pad(cells[0], 30) + Output.right(cells[1], 13)
            + cells.dropFirst(2).map { Output.right($0, 11) }.joined() + "\n"
    }
}
