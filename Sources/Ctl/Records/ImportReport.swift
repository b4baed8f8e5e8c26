import JSONCoding

/// What an import has done, or what a dry run would do, for each kind of record.
struct ImportReport {
    /// Further warnings and replaced records are only counted, so that the report stays readable.
    private static let shownMax = 20

    private var rows: [JSONValue] = []
    private var replaced: [String] = []
    private var warnings: [String] = []
    private var hasChanges = false

    mutating func add(_ kind: RecordKind, _ steps: [ImportPlan.Step], warnings more: [String]) {
        let counts = ImportPlan.Action.allCases.map { action in
            JSONMember(action.rawValue, .integer(steps.count { $0.action == action }))
        }
        rows.append(.object([JSONMember("kind", .text(kind.rawValue))] + counts))
        replaced += Self.shortened(
            steps.filter { $0.action == .replaced }.map(\.entry.record.subject), "\(kind)")
        warnings += Self.shortened(steps.compactMap(\.warning) + more, "warnings about \(kind)")
        if steps.contains(where: \.isChange) { hasChanges = true }
    }

    private static func shortened(_ lines: [String], _ things: String) -> [String] {
        guard lines.count > shownMax else { return lines }
        return Array(lines.prefix(shownMax)) + ["and \(lines.count - shownMax) more \(things)"]
    }

    func report(isDryRun: Bool, failure: CtlError? = nil) -> CtlReport {
        let columns: CtlReport.Columns = [
            "KIND": "kind", "CREATED": "created", "REPLACED": "replaced",
            "UNCHANGED": "unchanged", "SKIPPED": "skipped",
        ]
        var lines = [CtlReport.table(rows, columns)]
        if !replaced.isEmpty {
            lines += [isDryRun ? "Would replace:" : "Replaced:"] + replaced.map { "  " + $0 }
        }
        if isDryRun { lines.append("This was a dry run, which changes nothing.") }
        var report = CtlReport(
            json: [
                "items": .list(rows), "replaced": .list(replaced.map(JSONValue.text)),
                "dryRun": .flag(isDryRun), "complete": .flag(failure == nil),
                "warnings": .list(warnings.map(JSONValue.text)),
            ], text: lines.joined(separator: "\n"),
            isUnchanged: !hasChanges && !isDryRun && failure == nil)
        report.failure = failure
        return report
    }
}
