import Base

/// The terms of a range's applied entries, including entries that have been compacted from every
/// log.
///
/// Part of a range's replicated state. Two logs with the same term at an index are equal up to that
/// index. A replica that is about to be replaced or removed uses this to find which of its own
/// entries are committed, and applies them first. One of them may split the range, and the other
/// half then relies on a replica on this node. Only the last `countMax` term changes are kept.
package struct TermHistory: Equatable, Sendable, WireRecord {
    static let countMax = 64

    /// The first index of each term. Both index and term increase.
    private var begins: [LogPosition] = []

    package init() {}

    package init(from first: LogPosition) { begins = [first] }

    package mutating func note(_ entry: LogPosition) {
        if begins.last?.term == entry.term { return }
        begins.append(entry)
        if begins.count > Self.countMax { begins.removeFirst() }
    }

    func term(at index: UInt64) -> UInt64? { begins.last { $0.index <= index }?.term }

    package static var blank: Self { Self() }

    /// count u16, then index u64 and term u64 each.
    package mutating func code(_ wire: inout Wire) {
        wire.list(&begins, .u16, atMost: Self.countMax)
    }
}
