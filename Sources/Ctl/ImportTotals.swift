import JSONCoding

/// The sum of the responses to the batches of one import. Each warning is kept once.
struct ImportTotals {
    private var counts = [("created", 0), ("replaced", 0), ("skipped", 0)]
    /// The records that were created, or replaced by a different one.
    private var changes = 0
    private var warnings: [String]

    init(warnings: [String]) { self.warnings = warnings }

    mutating func add(_ response: JSONValue) {
        func count(_ name: String) -> Int { response[name]?.integer ?? 0 }
        counts = counts.map { ($0, $1 + count($0)) }
        changes += count("created") + count("replaced") - count("unchanged")
        let received = (response["warnings"]?.list ?? []).compactMap(\.text)
        warnings += received.filter { !warnings.contains($0) }
    }

    var isUnchanged: Bool { changes == 0 }

    var members: [JSONMember] {
        counts.map { JSONMember($0, .integer($1)) }
            + [JSONMember("warnings", .list(warnings.map(JSONValue.text)))]
    }

    var text: String { counts.map { "\($1) \($0)" }.joined(separator: ", ") }
}
