/// The ratios between brokers that ran the same scenario in turn.
enum RatioSection {
    /// Returns empty markup unless the runs differ only in their broker and each broker ran more
    /// than once.
    static func make(_ runs: ReportRuns) -> Markup {
        let ofBroker: Set<RunTrait> = [.broker, .version, .loops, .poller]
        let counts = Dictionary(grouping: runs.entries) { $0.record.head.broker.name }
        guard runs.groups(leavingOut: ofBroker).count == 1, counts.count > 1,
            runs.groups.count == counts.count,
            Set(counts.values.map(\.count)).count == 1, (counts.first?.value.count ?? 0) > 1
        else { return "" }
        let table = RatioTable(runs.entries.map(\.record))
        return """
            <section><h2>Ratios</h2>
            <p class="explanation">Each run is compared to the run of \(short(table.base)) in the \
            same round. The table shows the median, smallest and largest ratio, the number of \
            rounds with a ratio above one, and the p-value of a sign test (which needs \
            at least \(RatioTable.roundsForSignTest) rounds to reach significance).</p>
            \(Markup(joining: table.blocks.map { markup($0, table.base).markup() }))</section>

            """
    }

    private static func markup(_ block: RatioTable.Block, _ base: String) -> HTMLTable {
        var table = HTMLTable(
            caption: "\(short(block.broker)) / \(short(base)), \(block.rounds) rounds",
            columns: [
                "metric", short(base), short(block.broker), "ratio", "spread", "above 1", "p-value",
            ])
        for row in block.rows {
            table.rows.append((Markup(text: row.metric.title), RatioTable.cells(row)))
        }
        return table
    }

    private static func short(_ name: String) -> String { NumberText.short(name, 30) }
}
