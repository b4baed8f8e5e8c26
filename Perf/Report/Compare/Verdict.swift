/// The outcome of a comparison in words: one entry for each broker.
package struct Verdict: Sendable {
    /// What a comparison found about one broker.
    package struct Entry: Sendable, Equatable {
        package var broker: String
        /// Whether every run finished without a lost, duplicated, reordered or damaged message.
        /// For searches for the capacity: whether each of them succeeded.
        package var isCorrect: Bool
        /// How the broker compares with the baseline, and whether it delivered correctly.
        package var text: String
    }

    /// A ratio is stated plainly only below this p-value.
    private static let significance = 0.05
    /// A round counts for a difference only beyond this factor.
    private static let margin = 1.05

    /// The first entry is the baseline's.
    package let entries: [Entry]

    package init(_ records: [RunRecord]) {
        let table = RatioTable(records)
        // At a fixed rate, all brokers that keep up have the same throughput.
        let isSaturated = records.allSatisfy { $0.head.offeredPerSecond == nil }
        let names = records.isEmpty ? [] : [table.base] + table.blocks.map(\.broker)
        entries = names.map { name in
            let runs = records.filter { $0.head.broker.name == name }
            let failed = runs.filter { SummarySection.verdict($0).0 == false }
            var sentences = ["Baseline."]
            if let block = table.blocks.first(where: { $0.broker == name }) {
                let ratios = block.rows.compactMap { Self.phrase($0, isSaturated) }
                let base = NumberText.short(table.base, 30)
                sentences =
                    ratios.isEmpty
                    ? [] : ["Relative to \(base): \(ratios.joined(separator: ", "))."]
                if !ratios.isEmpty, block.rounds < RatioTable.roundsForSignTest {
                    sentences.append("That is uncertain after \(block.roundsText).")
                }
            }
            if let rounds = CapacityRounds(runs) {
                let text = (sentences + [rounds.sentence]).joined(separator: " ")
                return Entry(broker: name, isCorrect: rounds.hasSucceeded, text: text)
            }
            sentences += Self.failures(failed, among: runs.count)
            let refused = runs.reduce(0.0) { $0 + Double($1.end?.connectsRefused ?? 0) }
            if refused > 0 {
                sentences.append("\(NumberText.fixed(refused, 0)) connections failed to open.")
            }
            return Entry(
                broker: name, isCorrect: failed.isEmpty, text: sentences.joined(separator: " "))
        }
    }

    /// Formats the verdict for a terminal.
    package func text() -> String { entries.map { "\($0.broker): \($0.text)\n" }.joined() }

    /// A scenario can also fail a threshold, such as one on latency, with every message delivered.
    private static func failures(_ failed: [RunRecord], among count: Int) -> [String] {
        guard !failed.isEmpty else { return ["No delivery faults."] }
        let faulty = failed.count { run in
            var withoutChecks = run
            withoutChecks.end?.checks = nil
            return SummarySection.verdict(withoutChecks).0 == false
        }
        return [("Delivery faults", faulty), ("Failed checks", failed.count - faulty)]
            .filter { $0.1 > 0 }
            .map { "\($0.0) in \($0.1) of \(count) runs." }
    }

    private static func phrase(_ row: RatioTable.Row, _ isSaturated: Bool) -> String? {
        let noun: String? =
            switch row.metric {
            case .received: isSaturated ? "throughput" : nil
            case .cpu: "CPU per message"
            case .p50: "median latency"
            case .p99: "p99 latency"
            case .bytesPerConnection: "memory per connection"
            case .connects: "connection rate"
            case .capacity: "capacity"
            case .p999, .cpuUser, .syscalls, .cores, .memory: nil
            }
        guard let noun, let ratio = row.ratio else { return nil }
        let beyond = row.ratios.count { ratio.median > 1 ? $0 > margin : $0 < 1 / margin }
        let others = row.ratios.count - beyond
        let amount = "\(NumberText.number(ratio.median)) times the \(noun)"
        if beyond > others, Statistics.signTest(above: beyond, below: others) < significance {
            return amount
        }
        return others == 0 ? "perhaps \(amount)" : "no clear difference in \(noun)"
    }
}
