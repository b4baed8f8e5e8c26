import JSONCoding

/// What an import has done, or what a dry run would do, for each kind of record.
struct ImportReport {
    /// Further warnings are only counted, and so are the further records of a real import. A dry
    /// run names every record.
    private static let shownMax = 20

    /// Why the cluster would refuse records, and which stored messages the import can destroy.
    var refusals: [String] = []
    var losses: [String] = []
    private let isDryRun: Bool
    private var rows: [JSONValue] = []
    private var replaced: [String] = []
    private var changes: [JSONValue] = []
    private var listings: [ImportPlan.Action: [String]] = [:]
    private var warnings: [String] = []

    init(isDryRun: Bool) { self.isDryRun = isDryRun }

    mutating func add(_ kind: RecordKind, _ steps: [ImportPlan.Step], warnings more: [String]) {
        let counts = ImportPlan.Action.allCases.map { action in
            JSONMember(action.rawValue, .integer(steps.count { $0.action == action }))
        }
        rows.append(.object([JSONMember("kind", .text(kind.rawValue))] + counts))
        replaced += Self.shortened(
            steps.filter { $0.action == .replaced }.map(\.entry.record.subject), "\(kind)")
        warn(steps.compactMap(\.warning) + more, about: kind.rawValue)
        for action in [ImportPlan.Action.created, .replaced] {
            let all = steps.filter { $0.action == action }
            let shown = all.prefix(isDryRun ? .max : Self.shownMax).map(RecordDifference.init)
            changes += shown.map(\.json)
            listings[action, default: []] += shown.flatMap(\.lines)
            if all.count > shown.count {
                listings[action, default: []].append("and \(all.count - shown.count) more \(kind)")
            }
        }
    }

    mutating func warn(_ texts: [String], about subject: String) {
        warnings += Self.shortened(texts, "warnings about \(subject)")
    }

    /// Why the import must not begin.
    func obstacle(acceptsLoss: Bool) -> CtlError? {
        if let first = refusals.first { return CtlError(.refused, first + "; nothing was changed") }
        guard let first = losses.first, !acceptsLoss else { return nil }
        return CtlError(
            .refused,
            "\(first); nothing was changed. Edit the file, select other kinds with --only or "
                + "--except, or add --accept-loss")
    }

    private static func shortened(_ lines: [String], _ things: String) -> [String] {
        guard lines.count > shownMax else { return lines }
        return Array(lines.prefix(shownMax)) + ["and \(lines.count - shownMax) more \(things)"]
    }

    func report(failure: CtlError? = nil) -> CtlReport {
        let columns: CtlReport.Columns = [
            "KIND": "kind", "CREATED": "created", "REPLACED": "replaced",
            "UNCHANGED": "unchanged", "SKIPPED": "skipped",
        ]
        var lines = [CtlReport.table(rows, columns)]
        let sections: KeyValuePairs<String, [String]> = [
            isDryRun ? "Would create:" : "Created:": listings[.created] ?? [],
            isDryRun ? "Would replace:" : "Replaced:": listings[.replaced] ?? [],
            "Can destroy stored messages:": losses, "The cluster would refuse:": refusals,
        ]
        for (heading, items) in sections where !items.isEmpty {
            lines += [heading] + items.map { "  " + $0.printable }
        }
        if isDryRun { lines.append("This was a dry run, which changes nothing.") }
        var report = CtlReport(
            json: [
                "items": .list(rows), "replaced": .list(replaced.map(JSONValue.text)),
                "changes": .list(changes), "losses": .list(losses.map(JSONValue.text)),
                "refusals": .list(refusals.map(JSONValue.text)),
                "dryRun": .flag(isDryRun), "complete": .flag(failure == nil),
                "warnings": .list(warnings.map(JSONValue.text)),
            ], text: lines.joined(separator: "\n"),
            isUnchanged: changes.isEmpty && !isDryRun && failure == nil)
        report.failure = failure
        return report
    }
}
