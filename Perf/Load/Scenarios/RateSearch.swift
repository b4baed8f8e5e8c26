/// Finds the highest rate that holds. `autorate` and `run --capacity` share it.
///
/// ```
///   start, x2, x2 ... until a rate fails (or all pass) | bisect between the highest rate
///   that passed and the lowest that failed, until they are within the precision
/// ```
/// The search is pure: `next` returns the rate to try, and `note` records the result.
package struct RateSearch: Sendable {
    /// The search ends when the remaining interval is this fraction of the rate.
    private static let precision = 0.05
    private static let ratesMax = 40

    package private(set) var highestHeld: Double?
    package private(set) var lowestFailed: Double?
    /// Whether the generator was the bottleneck at `lowestFailed`. The broker may then carry more
    /// than `highestHeld`.
    package private(set) var isGeneratorBound = false
    /// The number of rates that have held or failed.
    package private(set) var rates = 0
    private let start: Double
    private let rateMin: Double
    private let rateMax: Double
    /// A rate fails once it has failed in this many runs.
    private let attempts: Int
    /// The failed runs at the current rate, and whether the generator had CPU to spare in one.
    private var misses = 0
    private var hasBrokerMissed = false

    package init(start: Double, rateMin: Double = 1, rateMax: Double, attempts: Int = 1) {
        (self.start, self.rateMin, self.rateMax) = (start, rateMin, rateMax)
        self.attempts = attempts
    }

    /// The next rate to try; nil when the search is over.
    package var next: Double? {
        guard rates < Self.ratesMax else { return nil }
        switch (highestHeld, lowestFailed) {
        case (nil, nil): return min(start, rateMax)
        case (let held?, nil): return held >= rateMax ? nil : min(held * 2, rateMax)
        case (nil, let failed?): return failed / 2 < rateMin ? nil : failed / 2
        case (let held?, let failed?):
            return failed - held <= held * Self.precision ? nil : (held + failed) / 2
        }
    }

    /// Records the result of a run at the rate that `next` has returned.
    package mutating func note(_ rate: Double, holds: Bool, isGeneratorBound: Bool = false) {
        if holds {
            highestHeld = rate
        } else {
            misses += 1
            hasBrokerMissed = hasBrokerMissed || !isGeneratorBound
            guard misses >= attempts else { return }
            lowestFailed = rate
            self.isGeneratorBound = !hasBrokerMissed
        }
        rates += 1
        (misses, hasBrokerMissed) = (0, false)
    }
}
