/// The verdict of a search for a scenario's capacity, and a plot of its times against the rate.
enum CapacitySection {
    /// More curves and limits than this cannot be told apart.
    private static let curvesMax = 4

    private struct Curve {
        var label: String
        var limit: Double?
        var points: [PlotSeries.Point]
    }

    /// The runs that the rest of a page shows. Of a finished search, these are the two on either
    /// side of the limit. The others appear only in this section.
    static func selected(from runs: [RunRecord]) -> [RunRecord] {
        var (result, search) = ([RunRecord](), [RunRecord]())
        for run in runs {
            guard run.head.rateScale != nil else {
                result.append(run)
                continue
            }
            search.append(run)
            guard let capacity = run.end?.capacity else { continue }
            let own = search.suffix(capacity.trials.count + (capacity.limit == .unknown ? 1 : 0))
            let bounds = [capacity.held, capacity.failed].compactMap { rate in
                own.last { $0.head.offeredPerSecond == rate }
            }
            result += bounds.isEmpty ? [run] : bounds
            search = []
        }
        return result + search
    }

    /// The last run of each search, without its rate, so that the searches of several brokers
    /// count as a comparison wherever they ended.
    static func lastRuns(in runs: [RunRecord]) -> [RunRecord] {
        runs.filter { $0.end?.capacity != nil }.map { run in
            var run = run
            run.head.offeredPerSecond = nil
            return run
        }
    }

    /// One section for each search.
    static func make(_ runs: [RunRecord]) -> Markup {
        let searches = runs.filter { $0.end?.capacity != nil }
        return Markup(
            joining: searches.compactMap { run in
                let names = [run.head.broker.name, run.head.name].filter { !$0.isEmpty }
                let subject = NumberText.short(names.joined(separator: ", "))
                let title = searches.count > 1 ? "Capacity: \(subject)" : "Capacity"
                return run.end?.capacity.map { make($0, title: title) }
            })
    }

    private static func make(_ capacity: RunCapacity, title: String) -> Markup {
        var table = HTMLTable(caption: "Runs of the search", columns: RunCapacity.columns)
        table.rows = capacity.rows.map { (Markup(text: $0[0]), Array($0.dropFirst())) }
        let verdict: Markup = "<b>\(NumberText.short(capacity.summary, 400))</b>"
        let curves = curves(capacity.trials.sorted { $0.perSecond < $1.perSecond })
        guard !curves.isEmpty else {
            return "<section><h2>\(title)</h2>\n<p>\(verdict)</p>\n\(table.markup())</section>\n"
        }
        let rates = capacity.trials.map(\.perSecond)
        let times = curves.flatMap { $0.points.map(\.y) } + curves.compactMap(\.limit)
        var plot = Plot(
            title: title, summary: NumberText.short(capacity.summary, 400),
            x: .linear("messages offered", values: rates, ticksMax: 8, label: NumberText.rate),
            y: .log("time", values: times, label: NumberText.latency))
        var legend: [PlotSection.LegendEntry] = []
        for (index, curve) in curves.enumerated() {
            let style = SeriesStyle(index: index)
            plot.series.append(PlotSeries(style: style, shape: .lineWithDots, points: curve.points))
            legend.append(.init(label: curve.label, style: style))
            guard let limit = curve.limit else { continue }
            let ends = [0, rates.max() ?? 0].map { PlotSeries.Point(x: $0, y: limit) }
            plot.series.append(PlotSeries(style: style, shape: .ideal, points: ends))
            legend.append(.init(label: "its limit", style: style, shape: .ideal))
        }
        var notes: [Markup] = ["Each dot is one run of the scenario. A hollow dot is a failed run."]
        if let rate = capacity.perSecond {
            plot.markers = [PlotMarker(x: rate, number: 1, style: SeriesStyle(index: 0))]
            notes[0] += " <b>1</b> marks the capacity."
        }
        return PlotSection(
            plot: plot, explanation: verdict, legend: legend, notes: notes, tables: [table]
        ).markup()
    }

    /// The thresholds on times or, without any, the latency of all deliveries.
    private static func curves(_ trials: [RunCapacity.Trial]) -> [Curve] {
        func points(_ value: (RunCapacity.Trial) -> Double?) -> [PlotSeries.Point] {
            trials.compactMap { trial in
                value(trial).map { .init(x: trial.perSecond, y: $0, isHollow: !trial.hasHeld) }
            }
        }
        var curves: [Curve] = []
        for check in trials.flatMap(\.checks) where check.microseconds != nil {
            let label = NumberText.short(check.condition, 80)
            guard curves.count < curvesMax, !curves.contains(where: { $0.label == label }) else {
                continue
            }
            let own = points { $0.checks.first { $0.condition == check.condition }?.microseconds }
            curves.append(Curve(label: label, limit: check.limitMicroseconds, points: own))
        }
        let overall = Curve(label: "latency p99", limit: nil, points: points(\.p99))
        return curves.isEmpty && !overall.points.isEmpty ? [overall] : curves
    }
}
