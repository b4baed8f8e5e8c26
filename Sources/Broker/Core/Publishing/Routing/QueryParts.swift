/// Assigns each wildcard response to a part of a topic's route query.
///
/// Part 0 is the exact filter. Each range that holds wildcard filters of the tenant is one further
/// part, numbered in the order in which the responses arrive.
package struct QueryParts {
    package let count: Int
    private var next = 1

    package init(ranges: Int) { count = 1 + ranges }

    /// Returns the part for a response after which `outstanding` more are expected. Returns nil if
    /// the total differs from the expected number of responses. That happens if a range was split
    /// during the query, or if a replica that has not seen the split responded for both halves.
    package mutating func take(outstanding: Int) -> Int? {
        let part = next
        next += 1
        return part + outstanding == count - 1 ? part : nil
    }
}
