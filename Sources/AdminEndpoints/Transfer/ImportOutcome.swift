import APIModel
import Admin

/// What an import did with one item. Each item succeeds or fails by itself.
enum ImportOutcome: Equatable, Sendable {
    case created, replaced, unchanged, skipped
    case failed(String)

    /// Throws a failure of the cluster, which the following items would meet too.
    init(_ problem: Problem, of subject: String) throws(Problem) {
        guard problem.status.code < 500 else { throw problem }
        self = .failed("\(subject): \(problem.detail)")
    }

    static func response(_ outcomes: [ImportOutcome]) -> Output<ImportOutcomeBody> {
        func count(_ kinds: ImportOutcome...) -> Int { outcomes.count(where: kinds.contains) }
        var body = ImportOutcomeBody()
        body.created = count(.created)
        body.replaced = count(.replaced, .unchanged)
        body.unchanged = count(.unchanged)
        body.skipped = count(.skipped)
        for case .failed(let reason) in outcomes { body.failures.append(reason) }
        return .json(body)
    }
}
