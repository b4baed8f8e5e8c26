/// Plots latency by percentile, to show the tail: the worst 1 in 10, 1 in 100, and so on.
enum PercentileSection {
    private static let tabled = [50, 75, 90, 99, 99.9, 99.99, 99.999]

    /// Nil if no run has latencies.
    static func make(_ runs: ReportRuns) -> PlotSection? {
        let entries = runs.entries.filter { curve($0)?.points.isEmpty == false }
        guard !entries.isEmpty else { return nil }
        let curves = entries.compactMap(curve)
        let values = curves.flatMap { $0.points.map(\.value) }
        let countMax = curves.map(\.count).max() ?? 0
        let nines = countMax < 1 ? 2 : PlotAxis.nines(100 - 100 / Double(max(countMax, 2)))
        var plot = Plot(
            title: "Latency by percentile",
            summary: summary(entries),
            x: .percentiles("percentile", ninesMax: nines),
            y: .log("latency", values: values, label: NumberText.latency))
        plot.series = entries.map { entry in
            PlotSeries(style: entry.style, points: points(entry))
        }
        return PlotSection(
            plot: plot,
            explanation: """
                Latency is the time from a message's scheduled send to its arrival at the \
                subscriber. The percentile axis is logarithmic: 90%, 99% and 99.9% are \
                equally spaced.
                """,
            legend: legend(runs, entries), tables: [table(entries)])
    }

    private static func curve(_ entry: ReportRuns.Entry) -> LatencyCurve? {
        entry.record.end?.latency
    }

    /// The slowest of N messages is plotted at the percentile of 1 in N.
    private static func points(_ entry: ReportRuns.Entry) -> [PlotSeries.Point] {
        guard let curve = curve(entry) else { return [] }
        let last = PlotAxis.nines(100 - 100 / Double(max(curve.count, 2)))
        return curve.points.map {
            PlotSeries.Point(x: min(PlotAxis.nines($0.percentile), last), y: $0.value)
        }
    }

    private static func summary(_ entries: [ReportRuns.Entry]) -> String {
        entries.map {
            let p99 = NumberText.latency(curve($0)?.value(at: 99))
            return "\($0.title): 99% within \(p99)"
        }.joined(separator: "; ")
    }

    private static func table(_ entries: [ReportRuns.Entry]) -> HTMLTable {
        var table = HTMLTable(
            caption: "Latency by percentile",
            columns: ["run"] + tabled.map { NumberText.percentile($0) } + [
                "max", "mean", "messages",
            ]
        )
        for entry in entries {
            guard let curve = curve(entry) else { continue }
            // Omit percentiles that need more messages than the run has.
            let cells = tabled.map {
                Double(curve.count) * (100 - $0) >= 100
                    ? NumberText.latency(curve.value(at: $0)) : NumberText.none
            }
            table.rows.append(
                (
                    HTMLTable.name(entry.title, entry.style),
                    cells + [
                        NumberText.latency(curve.max), NumberText.latency(curve.mean),
                        NumberText.count(curve.count),
                    ]
                ))
        }
        return table
    }

    /// One entry for each group of repetitions, with its number of runs.
    static func legend(
        _ runs: ReportRuns, _ entries: [ReportRuns.Entry]
    ) -> [PlotSection.LegendEntry] {
        let shown = Set(entries.map(\.number))
        return runs.groups.compactMap { group in
            let count = group.entries.count { shown.contains($0.number) }
            guard count > 0 else { return nil }
            let times = count > 1 ? " (\(count) runs)" : ""
            return .init(label: group.label + times, style: group.style)
        }
    }
}
