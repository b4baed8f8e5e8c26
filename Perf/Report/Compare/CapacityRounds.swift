/// The searches for one broker's capacity, one for each round of a comparison.
///
/// A search is recorded in the `end` line of its last trial. The other results of that line belong
/// to a rate that differs between brokers and may have failed, so they cannot be compared.
struct CapacityRounds {
    /// Never empty.
    let searches: [RunCapacity]

    /// Returns nil if the runs contain no search.
    init?(_ records: [RunRecord]) {
        searches = records.compactMap { $0.end?.capacity }
        if searches.isEmpty { return nil }
    }

    var hasSucceeded: Bool { searches.allSatisfy(\.hasSucceeded) }

    /// The median capacity in words. It is a lower bound if any search ended before the broker
    /// failed.
    var sentence: String {
        let isExact = searches.allSatisfy { $0.limit == .broker }
        guard let median = Statistics.median(searches.map { $0.held ?? 0 }), median > 0 else {
            return isExact ? "No rate held, so there is no capacity." : "The capacity is unknown."
        }
        let rate = "\(NumberText.number(median)) messages per second"
        return isExact ? "The capacity is \(rate)." : "The capacity is at least \(rate)."
    }
}
