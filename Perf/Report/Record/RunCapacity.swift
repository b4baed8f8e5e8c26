/// The result of `apus-perf run --capacity`. Rates are a scenario's peak in messages per second.
package struct RunCapacity: Sendable, Equatable, Codable {
    /// What has ended the search.
    package enum Limit: String, Sendable, Codable {
        case broker, generator
        /// The highest rate that the search may try has held.
        case maximum
        /// The search was interrupted, or the scenario cannot run.
        case unknown
    }

    /// One run of the search.
    package struct Trial: Sendable, Equatable, Codable {
        package var perSecond: Double
        /// The factor for the file's rates.
        package var scale: Double
        package var checks: [RunCheck]
        /// The latency of all deliveries, in microseconds.
        package var p99: Double?
        package var isGeneratorBound: Bool

        package init(
            perSecond: Double, scale: Double, checks: [RunCheck], p99: Double?,
            isGeneratorBound: Bool
        ) {
            (self.perSecond, self.scale, self.checks) = (perSecond, scale, checks)
            (self.p99, self.isGeneratorBound) = (p99, isGeneratorBound)
        }

        package var hasHeld: Bool { checks.allSatisfy(\.passed) }

        fileprivate var failure: String? {
            checks.first { !$0.passed }.map { "\($0.condition): \($0.found)" }
        }

        private enum CodingKeys: String, CodingKey {
            case scale, checks
            case perSecond = "per_second"
            case p99 = "latency_p99_us"
            case isGeneratorBound = "generator_bound"
        }
    }

    /// The titles of `rows`.
    package static let columns = ["offered", "scale", "latency p99", "result"]

    package var limit: Limit
    /// The broker's capacity. Nil unless a rate has held and the broker has failed a higher one.
    package var perSecond: Double?
    /// The highest rate that held, and the lowest that failed, whatever the limit was.
    package var held: Double?
    package var failed: Double?
    /// In the order in which they ran.
    package var trials: [Trial]

    package init(limit: Limit, held: Double?, failed: Double?, trials: [Trial]) {
        (self.limit, self.held, self.failed, self.trials) = (limit, held, failed, trials)
        perSecond = limit == .broker ? held : nil
    }

    /// Whether the search has answered its question.
    package var hasSucceeded: Bool { perSecond != nil || limit == .maximum }

    /// The verdict in words.
    package var summary: String {
        let last = trials.last { $0.perSecond == failed }
        let failure = "\(NumberText.rate(failed)) failed (\(last?.failure ?? "no result"))."
        let scale = NumberText.number(trials.last { $0.perSecond == held }?.scale)
        let rate = "\(NumberText.number(held)) messages per second, \(scale) times the file's rates"
        switch limit {
        case .broker where held != nil: return "The capacity is \(rate). \(failure)"
        case .broker: return "No rate held. \(failure)"
        case .maximum: return "The capacity is at least \(rate). Raise --maximum to find it."
        case .generator:
            return "The generator was the limit, so the broker's capacity is unknown. "
                + "Give the generator more --loops, or cores of its own."
        case .unknown: return "The search ended early, so the broker's capacity is unknown."
        }
    }

    /// A table of the runs, by rate.
    package var rows: [[String]] {
        trials.sorted { $0.perSecond < $1.perSecond }.map { trial in
            let verdict = trial.isGeneratorBound ? "generator saturated; " : "FAILED "
            return [
                NumberText.rate(trial.perSecond), NumberText.number(trial.scale),
                NumberText.latency(trial.p99),
                trial.failure.map { verdict + NumberText.short($0, 120) } ?? "held",
            ]
        }
    }

    private enum CodingKeys: String, CodingKey {
        case limit, trials
        case perSecond = "per_second"
        case held = "held_per_second"
        case failed = "failed_per_second"
    }
}
