/// For each workload, how many deliveries of acknowledged messages no excuse covered. Only for
/// those would the checkers have noticed a loss.
package struct OwedShares: Sendable, CustomStringConvertible {
    struct Count: Sendable {
        var owed = 0
        var all = 0
    }

    private var counts: [String: Count] = [:]

    package init() {}

    /// Reads a `description`.
    package init(parsing text: Substring) {
        for part in text.split(separator: ",") {
            let words = part.split(separator: " ")
            let numbers = words.compactMap { Int($0) }
            guard let name = words.first, numbers.count >= 2 else { continue }
            add(Count(owed: numbers[0], all: numbers[1]), to: String(name))
        }
    }

    mutating func add(_ count: Count, to workload: String) {
        guard count.all > 0 else { return }
        counts[workload, default: Count()].owed += count.owed
        counts[workload, default: Count()].all += count.all
    }

    package mutating func merge(_ other: OwedShares) {
        for (workload, count) in other.counts { add(count, to: workload) }
    }

    package func percent(of workload: String) -> Int {
        counts[workload].map { 100 * $0.owed / $0.all } ?? 0
    }

    package var description: String {
        counts.sorted { $0.key < $1.key }
            .map { "\($0.key) \($0.value.owed) of \($0.value.all) (\(percent(of: $0.key)) %)" }
            .joined(separator: ", ")
    }
}
