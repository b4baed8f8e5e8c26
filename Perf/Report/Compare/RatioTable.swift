/// The result of a comparison: for each metric, the ratio of one broker to another, round by round.
///
/// The n-th run of a broker is compared with the n-th run of the first broker, because they ran
/// back to back under the same host conditions. The table reports the median of these ratios, the
/// minimum and maximum, and how many are above one.
package struct RatioTable: Sendable {
    /// Median, minimum and maximum.
    package struct Spread: Sendable, Equatable {
        package var median: Double
        package var low: Double
        package var high: Double

        /// Returns nil if there are no values.
        init?(_ values: [Double]) {
            guard let median = Statistics.median(values), let low = values.min(),
                let high = values.max()
            else { return nil }
            self.median = median
            self.low = low
            self.high = high
        }
    }

    /// One metric of one broker, compared with the first broker.
    package struct Row: Sendable {
        package var metric: Metric
        package var base: Spread
        package var other: Spread
        /// Nil if the first broker's value is zero.
        package var ratio: Spread?
        /// One for each round.
        var ratios: [Double]
        package var above: Int { ratios.count { $0 > 1 } }
        package var below: Int { ratios.count { $0 < 1 } }
        /// The p-value of the sign test: the probability of a split this uneven by chance.
        package var chance: Double { Statistics.signTest(above: above, below: below) }
    }

    /// All metrics of one broker, compared with the first broker.
    package struct Block: Sendable {
        package var broker: String
        package var rounds: Int
        package var rows: [Row]

        var roundsText: String { rounds == 1 ? "1 round" : "\(rounds) rounds" }
    }

    /// With fewer rounds, the sign test cannot reach significance at the 5 % level.
    package static let roundsForSignTest = 6

    package let base: String
    package let blocks: [Block]
    /// The runs of the only broker. Empty if there are several brokers.
    private let loneRuns: [RunEnd]
    private let verdicts: [(broker: String, words: String)]

    /// The broker of the first record is the baseline for the others.
    package init(_ records: [RunRecord]) {
        var order: [String] = []
        var byBroker: [String: [RunRecord]] = [:]
        for record in records {
            let name = record.head.broker.name
            if byBroker[name] == nil { order.append(name) }
            byBroker[name, default: []].append(record)
        }
        let base = order.first ?? ""
        self.base = base
        blocks = order.dropFirst().map { name in
            Self.block(name, byBroker[name] ?? [], byBroker[base] ?? [])
        }
        loneRuns = order.count == 1 ? records.compactMap(\.end) : []
        verdicts = order.flatMap { name in
            let runs = byBroker[name] ?? []
            let lines = CapacityRounds(runs)?.searches.map(\.summary) ?? [Self.totals(runs)]
            return lines.map { (name, $0) }
        }
    }

    private static func block(
        _ name: String, _ others: [RunRecord], _ bases: [RunRecord]
    ) -> Block {
        let pairs = zip(bases, others).compactMap { base, other in
            base.end.flatMap { base in other.end.map { (base, $0) } }
        }
        let rows = Metric.allCases.compactMap { metric -> Row? in
            let values = pairs.compactMap { base, other in
                metric.value(base).flatMap { base in metric.value(other).map { (base, $0) } }
            }
            // Leaving out the rounds that found only a lower bound would bias the ratio.
            if metric == .capacity, values.count < pairs.count { return nil }
            guard let base = Spread(values.map(\.0)), let other = Spread(values.map(\.1)) else {
                return nil
            }
            let ratios = values.filter { $0.0 > 0 }.map { $0.1 / $0.0 }
            return Row(
                metric: metric, base: base, other: other, ratio: Spread(ratios), ratios: ratios)
        }
        return Block(broker: name, rounds: pairs.count, rows: rows)
    }

    private static func totals(_ records: [RunRecord]) -> String {
        let ends = records.compactMap(\.end)
        func sum(_ field: KeyPath<RunEnd, Int>) -> String {
            NumberText.fixed(ends.reduce(0) { $0 + Double($1[keyPath: field]) }, 0)
        }
        var words =
            "\(sum(\.lost)) lost, \(sum(\.duplicates)) duplicates, "
            + "\(sum(\.orderViolations)) out of order of \(sum(\.expected))"
        let bound = ends.count { $0.isGeneratorBound == true }
        if bound > 0 { words += "; generator-bound in \(bound) of \(ends.count) runs" }
        return words
    }

    /// Formats the table for a terminal.
    package func text() -> String {
        var lines = loneBrokerLines()
        let blocks = blocks.filter { !$0.rows.isEmpty }
        for block in blocks {
            lines.append("\(block.broker) / \(base), \(block.roundsText)")
            var cells = [["", base, block.broker, "ratio", "spread", "above 1", "p-value"]]
            cells += block.rows.map { row in [row.metric.title] + Self.cells(row) }
            lines += Self.aligned(cells) + [""]
        }
        if blocks.contains(where: { $0.rounds < Self.roundsForSignTest }) {
            lines += [
                "With fewer than \(Self.roundsForSignTest) rounds, the sign test cannot reach "
                    + "significance (p < 0.05).", "",
            ]
        }
        let width = verdicts.map { $0.broker.count }.max() ?? 0
        lines += verdicts.map { broker, words in
            broker + String(repeating: " ", count: width - broker.count) + "  " + words
        }
        return lines.joined(separator: "\n") + "\n"
    }

    /// A single broker has no ratios, so its own values are shown.
    private func loneBrokerLines() -> [String] {
        let rows = Metric.allCases.compactMap { metric -> [String]? in
            let values = loneRuns.compactMap(metric.value)
            if metric == .capacity, values.count < loneRuns.count { return nil }
            return Spread(values).map {
                [metric.title] + [$0.median, $0.low, $0.high].map(metric.text)
            }
        }
        guard !rows.isEmpty else { return [] }
        return Self.aligned([[base, "median", "smallest", "largest"]] + rows) + [""]
    }

    /// The cells of a row: both medians, the ratio, its spread, the rounds above one, and the
    /// p-value.
    static func cells(_ row: Row) -> [String] {
        let spread = row.ratio.map {
            "\(NumberText.number($0.low)) … \(NumberText.number($0.high))"
        }
        let decided = row.above + row.below
        return [
            row.metric.text(row.base.median), row.metric.text(row.other.median),
            NumberText.number(row.ratio?.median), spread ?? NumberText.none,
            decided > 0 ? "\(row.above) of \(decided)" : NumberText.none,
            decided > 0 ? NumberText.number(row.chance) : NumberText.none,
        ]
    }

    /// Aligns the first column left and the others right.
    private static func aligned(_ rows: [[String]]) -> [String] {
        let widths = (rows.first ?? []).indices.map { column in
            rows.map { $0[column].count }.max() ?? 0
        }
        return rows.map { row in
            row.enumerated().map { column, text in
                let space = String(repeating: " ", count: widths[column] - text.count)
                return column == 0 ? text + space : space + text
            }.joined(separator: "  ")
        }
    }

    /// The metrics that are compared.
    package enum Metric: CaseIterable, Sendable {
        case received, p50, p99, p999, cpu, cpuUser, syscalls, cores, memory, bytesPerConnection
        case connects, capacity

        package var title: String {
            switch self {
            case .received: "received per second"
            case .p50: "latency, 50%"
            case .p99: "latency, 99%"
            case .p999: "latency, 99.9%"
            case .cpu: "CPU µs per message"
            case .cpuUser: "CPU µs per message, user"
            case .syscalls: "system calls per message"
            case .cores: "broker's cores busy"
            case .memory: "memory after"
            case .bytesPerConnection: "bytes per connection"
            case .connects: "connects per second"
            case .capacity: "capacity"
            }
        }

        func value(_ end: RunEnd) -> Double? {
            // The other results of a search are those of its last trial: see `CapacityRounds`.
            guard end.capacity == nil || self == .capacity else { return nil }
            let value: Double? =
                switch self {
                case .received: end.received > 0 ? end.receivedPerSecond : nil
                case .p50: end.latency?.value(at: 50)
                case .p99: end.latency?.value(at: 99)
                case .p999: end.latency?.value(at: 99.9)
                case .cpu: end.received > 0 ? end.cpuPerMessage?.whole : nil
                case .cpuUser: end.received > 0 ? end.cpuPerMessage?.split?.user : nil
                case .syscalls: end.received > 0 ? end.syscallsPerMessage : nil
                case .cores: end.brokerCPUCores
                case .memory: end.memoryAfterBytes.map(Double.init)
                case .bytesPerConnection: end.bytesPerConnection
                case .connects: end.connectsPerSecond
                case .capacity: end.capacity?.perSecond
                }
            return value.flatMap { $0.isFinite ? $0 : nil }
        }

        func text(_ value: Double) -> String {
            switch self {
            case .received, .connects, .capacity: NumberText.rate(value)
            case .p50, .p99, .p999: NumberText.latency(value)
            case .cpu, .cpuUser, .syscalls, .cores, .bytesPerConnection: NumberText.number(value)
            case .memory: NumberText.bytes(value)
            }
        }
    }
}
