import JSONCoding

/// The sum of the responses to the batches of one import. Each warning is kept once.
struct ImportTotals {
    /// Further failures are only counted, so that the report fits on a screen.
    private static let shownFailuresMax = 20

    private var counts = [("created", 0), ("replaced", 0), ("skipped", 0)]
    /// The records that were created, or replaced by a different one.
    private var changes = 0
    private var failureCount = 0
    private var warnings: [String]

    init(warnings: [String]) { self.warnings = warnings }

    mutating func add(_ response: JSONValue) {
        func count(_ name: String) -> Int { response[name]?.integer ?? 0 }
        counts = counts.map { ($0, $1 + count($0)) }
        changes += count("created") + count("replaced") - count("unchanged")
        let failures = response["failures"]?.list ?? []
        let shown = failures.prefix(max(Self.shownFailuresMax - failureCount, 0))
        failureCount += failures.count
        for text in ((response["warnings"]?.list ?? []) + shown).compactMap(\.text)
        where !warnings.contains(text) {
            warnings.append(text)
        }
    }

    func report(_ things: String, notes: [String] = []) -> CtlReport {
        var report = CtlReport(
            json: JSONValue.object(members).adding(["failed": .nonZero(UInt64(failureCount))]),
            text: "Imported \(things): \(text).", notes: notes,
            isUnchanged: isUnchanged && failureCount == 0)
        if failureCount > 0 {
            report.failure = CtlError(
                .refused, "\(failureCount) of the \(things) failed; repeating the import is safe")
        }
        return report
    }

    var isUnchanged: Bool { changes == 0 }

    var members: [JSONMember] {
        counts.map { JSONMember($0, .integer($1)) }
            + [JSONMember("warnings", .list(warnings.map(JSONValue.text)))]
    }

    var text: String { counts.map { "\($1) \($0)" }.joined(separator: ", ") }
}
