/// The verdict and the ratios of brokers that ran the same scenario in turn.
enum RatioSection {
    /// Returns empty markup unless the runs are a comparison.
    static func make(_ runs: ReportRuns) -> Markup {
        guard runs.isComparison else { return "" }
        let table = RatioTable(runs.entries.map(\.record))
        let blocks = table.blocks.filter { !$0.rows.isEmpty }
        return """
            <section><h2>Verdict</h2>
            <ul class="verdicts">
            \(verdict(runs))</ul></section>
            <section><h2>Ratios</h2>
            <p class="explanation">Each run is compared to the run of \(short(table.base)) in the \
            same round. The table shows the median, smallest and largest ratio, the number of \
            rounds with a ratio above one, and the p-value of a sign test (which needs \
            at least \(RatioTable.roundsForSignTest) rounds to reach significance).</p>
            \(Markup(joining: blocks.map { markup($0, table.base).markup() }))</section>

            """
    }

    private static func verdict(_ runs: ReportRuns) -> Markup {
        let entries = Verdict(runs.entries.map(\.record)).entries
        return Markup(
            joining: zip(entries, runs.groups).map { entry, group in
                let (style, mark) = entry.isCorrect ? ("good", "✓") : ("bad", "✗")
                return """
                    <li><span class="\(style)" aria-hidden="true">\(mark)</span>\
                    <span class="who">\(HTMLTable.name(short(entry.broker), group.style))</span>\
                    <span>\(entry.text)</span></li>

                    """
            })
    }

    private static func markup(_ block: RatioTable.Block, _ base: String) -> HTMLTable {
        var table = HTMLTable(
            caption: "\(short(block.broker)) / \(short(base)), \(block.roundsText)",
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
