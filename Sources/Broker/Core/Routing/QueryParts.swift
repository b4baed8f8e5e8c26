/// Which part of a topic's question the next answer about wildcards fills.
///
/// The exact filter is part 0; each range of the tenant's wildcards is another one, in the order in
/// which they answer.
package struct QueryParts {
    package let count: Int
    private var next = 1

    package init(ranges: Int) { count = 1 + ranges }

    /// The part that an answer fills while `outstanding` others are to come. Nil if that is not how
    /// many there were to be: a range was cut while it was asked, or a replica that has not heard
    /// of the cut has answered for both halves.
    package mutating func take(outstanding: Int) -> Int? {
        let part = next
        next += 1
        return part + outstanding == count - 1 ? part : nil
    }
}
