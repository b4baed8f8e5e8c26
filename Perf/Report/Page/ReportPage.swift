/// A self-contained HTML page about one or more runs, without external resources or scripts.
///
/// Plots are rendered when the page is generated. The page is well-formed, has a content security
/// policy that forbids loading anything, follows the reader's colour scheme, and can be printed.
package struct ReportPage {
    package var title: String
    /// When the page was written, as text for the footer.
    package var writtenAt: String
    private let runs: ReportRuns
    private let capacities: Markup
    /// The last run of each search for a capacity.
    private let searches: ReportRuns

    package init(runs: [RunRecord], title: String = "", writtenAt: String = "") {
        let bounded = runs.map { $0.bounded() }
        capacities = CapacitySection.make(bounded)
        searches = ReportRuns(CapacitySection.lastRuns(in: bounded))
        self.runs = ReportRuns(CapacitySection.selected(from: bounded))
        self.title = title.isEmpty ? Self.title(of: self.runs.entries.map(\.record.head)) : title
        self.writtenAt = writtenAt
    }

    /// The name and the load, as far as all runs share them.
    private static func title(of heads: [RunHead]) -> String {
        func shared(_ trait: RunTrait) -> String? {
            let texts = Set(heads.map { trait.text($0) ?? "" })
            return texts.count == 1 ? texts.first { !$0.isEmpty } : nil
        }
        guard let name = shared(.name) else { return "Performance report" }
        let publishes = heads.allSatisfy { ($0.publishers ?? 0) > 0 }
        let load: [RunTrait] = publishes ? [.qos, .payload, .rate] : []
        return ([NumberText.short(name)] + load.compactMap(shared)).joined(separator: " · ")
    }

    package func html() -> String {
        let drawn = runs.isComparison ? runs.medianRuns : runs
        var sections: [PlotSection?] = [PercentileSection.make(drawn)]
        sections += [LoadSection.make(runs), ScalingSection.make(runs)]
        // Under a changing load, memory says nothing about the cost of a connection.
        if !TimeSections(drawn).hasStages { sections.append(MemorySection.make(drawn)) }
        sections += TimeSections(drawn).make()
        let plots = Markup(joining: sections.compactMap { $0?.markup() })
        let count = runs.entries.count
        let page: Markup = """
            <!DOCTYPE html>
            <html lang="en"><head><meta charset="utf-8"/>
            <meta name="viewport" content="width=device-width, initial-scale=1"/>
            <meta name="color-scheme" content="light dark"/>
            <meta http-equiv="Content-Security-Policy" \
            content="default-src &#39;none&#39;; style-src &#39;unsafe-inline&#39;"/>
            <title>\(title)</title>
            <style>\(Stylesheet.text)</style></head>
            <body><main>
            <header><h1><bdi>\(title)</bdi></h1>
            <p>\(subtitle) · \(count) \(count == 1 ? "run" : "runs")</p></header>
            \(RatioSection.make(searches))\(capacities)\(content(plots))</main>
            <footer><p>Written by apus-perf\(writtenAt.isEmpty ? "" : ", \(writtenAt)"). Latency \
            is measured from a message's scheduled send time.</p></footer>
            </body></html>

            """
        return page.html
    }

    private func content(_ plots: Markup) -> Markup {
        if runs.entries.isEmpty { return "<p>The given files contain no runs.</p>\n" }
        let details: Markup = "\(OwnerSection.make(runs))\(SetupSection.make(runs))"
        guard runs.isComparison, !searches.isComparison else {
            return "\(SummarySection.make(runs))\(plots)\(details)"
        }
        return """
            \(RatioSection.make(runs))<p class="note">The plots show one run of each broker: the \
            one with the median p99 latency.</p>
            \(plots)\(SummarySection.make(runs))\(details)
            """
    }

    /// The brokers' names and the start time.
    private var subtitle: String {
        let heads = runs.entries.map(\.record.head)
        var brokers: [String] = []
        for head in heads {
            let (name, version) = (head.broker.name, head.broker.version ?? "")
            // Some brokers include their name in their version string.
            let words =
                version.lowercased().hasPrefix(name.lowercased()) ? [version] : [name, version]
            let text = NumberText.short(
                words.filter { !$0.isEmpty }.joined(separator: " "), 40)
            if !text.isEmpty, !brokers.contains(text) { brokers.append(text) }
        }
        let times = heads.map(\.startedAt).filter { !$0.isEmpty }.sorted()
        let span = times.first.map { NumberText.short($0, 30) } ?? ""
        let named = brokers.prefix(6).joined(separator: ", ") + (brokers.count > 6 ? "…" : "")
        return [named, span].filter { !$0.isEmpty }.joined(separator: " · ")
    }
}
