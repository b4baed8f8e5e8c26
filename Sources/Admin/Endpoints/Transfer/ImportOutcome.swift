import JSONCoding

/// What an import did with one item. Each item succeeds or fails by itself.
enum ImportOutcome: Equatable, Sendable {
    case created, replaced, unchanged, skipped
    case failed(String)

    /// Throws a failure of the cluster, which the following items would meet too.
    init(_ problem: Problem, of subject: String) throws(Problem) {
        guard problem.status.code < 500 else { throw problem }
        self = .failed("\(subject): \(problem.detail)")
    }

    static func response(_ outcomes: [ImportOutcome]) -> APIResponse {
        func count(_ kinds: ImportOutcome...) -> JSONValue {
            .integer(outcomes.count(where: kinds.contains))
        }
        var failures: [JSONValue] = []
        for case .failed(let reason) in outcomes { failures.append(.text(reason)) }
        let body: JSONValue = [
            "created": count(.created), "replaced": count(.replaced, .unchanged),
            "unchanged": count(.unchanged), "skipped": count(.skipped),
            "failures": .list(failures),
        ]
        return .json(body)
    }
}
