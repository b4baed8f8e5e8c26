import APIModel
import JSONCoding

/// The sum of the responses to the batches of one import. Each warning is kept once.
struct ImportTotals {
    /// Further failures are only counted, so that the report fits on a screen.
    private static let shownFailuresMax = 20

    private var created = 0, replaced = 0
    var skipped = 0
    /// The records that were created, or replaced by a different one.
    private var changes = 0
    private var failureCount = 0
    private var warnings: [String]

    init(warnings: [String]) { self.warnings = warnings }

    /// The response is an `ImportedBody` or an `ImportOutcomeBody`, which have the same counts.
    mutating func add(_ response: JSONValue) {
        let outcome = response.view(ImportOutcomeBody.self)
        created += outcome.created ?? 0
        replaced += outcome.replaced ?? 0
        skipped += outcome.skipped ?? 0
        changes += (outcome.created ?? 0) + (outcome.replaced ?? 0) - (outcome.unchanged ?? 0)
        let failures = outcome.failures ?? []
        let shown = failures.prefix(max(Self.shownFailuresMax - failureCount, 0))
        failureCount += failures.count
        for text in response.warnings + shown where !warnings.contains(text) {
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

    private var counts: [(String, Int)] {
        [("created", created), ("replaced", replaced), ("skipped", skipped)]
    }

    var isUnchanged: Bool { changes == 0 }

    var members: [JSONMember] {
        counts.map { JSONMember($0, .integer($1)) }
            + [JSONMember("warnings", .list(warnings.map(JSONValue.text)))]
    }

    var text: String { counts.map { "\($1) \($0)" }.joined(separator: ", ") }
}
