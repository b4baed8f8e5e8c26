import Checker
import TestKit
import Testing

@Suite("Checker, random histories")
struct RandomTests {
    @Test("histories of a correct broker have no violations", arguments: Seed.series(40))
    func acceptsTheModel(seed: Seed) throws {
        let run = ModelRun(seed: seed, steps: 3000)
        let report = try HistoryChecker.check(run.events)
        #expect(report.isSettled)
        #expect(report.violations.isEmpty, "\(seed)")
        for violation in report.violations.prefix(3) {
            var formatter = EventFormatter()
            for event in run.events { formatter.follow(event) }
            let proofLines = violation.events.map { formatter.tell(run.events[$0]) }
            Issue.record("\(violation.summary)\n\(proofLines.joined(separator: "\n"))")
        }
        // The model has no permissions, content or identifiers, and it runs with faults.
        let unmodelled: [Invariant] = [.revoked, .unchanged, .identifiers, .faultless]
        for invariant in Invariant.allCases where !unmodelled.contains(invariant) {
            #expect(report.checked[invariant.rawValue] > 0, "\(invariant.name) was not exercised")
        }
    }

    @Test("a single fault is reported by its invariant", arguments: Mutation.all)
    func findsMutations(mutation: Mutation) throws {
        var tried = 0
        for seed in Seed.series(8) {
            let run = ModelRun(seed: seed, steps: 1000)
            guard let events = mutation.apply(run) else { continue }
            tried += 1
            let report = try HistoryChecker.check(events)
            #expect(
                Set(report.violations.map(\.invariant)).subtracting(mutation.consequences)
                    == [mutation.invariant],
                "\(seed): \(report.violations.map(\.summary))")
        }
        #expect(tried > 0, "the mutation applies to no history")
    }
}
