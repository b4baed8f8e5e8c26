/// The thresholds, the groups and the stages of each run of a scenario file.
enum ScenarioSection {
    static func make(_ runs: ReportRuns) -> Markup {
        var result: Markup = ""
        for entry in runs.entries {
            guard let checks = entry.record.end?.checks, let groups = entry.record.end?.groups
            else { continue }
            var table = HTMLTable(
                caption: "Thresholds of \(entry.title)", columns: ["threshold", "found", "result"])
            table.rows = checks.map {
                (Markup(text: $0.condition), [$0.found, $0.passed ? "passed" : "FAILED"])
            }
            if !checks.isEmpty { result += table.markup() }
            table = HTMLTable(
                caption: "Groups of \(entry.title)",
                columns: ["group"] + RunGroup.columns + ["latency 99%"])
            table.rows = groups.map { group in
                let counts = group.cells(NumberText.count)
                return (Markup(text: group.name), counts + [NumberText.latency(group.latency?.p99)])
            }
            result += table.markup()
            result += stages(entry)
        }
        return result
    }

    private static func stages(_ entry: ReportRuns.Entry) -> Markup {
        var table = HTMLTable(caption: "Stages of \(entry.title)", columns: RunStage.columns)
        table.rows = (entry.record.end?.stages ?? []).flatMap(\.rows).map {
            (Markup(text: $0[0]), Array($0.dropFirst()))
        }
        guard !table.rows.isEmpty else { return "" }
        return """
            \(table.markup())<p class="note">A rate counts what happened during the stage. A time \
            belongs to the stage in which its message was due or its CONNECT was sent.</p>

            """
    }
}
