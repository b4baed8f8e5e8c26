/// A set of the partitions of one stream, with numbers below 64.
package struct PartitionSet: Equatable, Sendable {
    /// Bit n is set if partition n is a member. A stored cursor has this form.
    private(set) var bits: UInt64 = 0

    /// Has all 64 members, however many partitions the stream has.
    static var all: Self { Self(bits: .max) }

    package var isEmpty: Bool { bits == 0 }
    var count: Int { bits.nonzeroBitCount }
    var lowest: Int? { isEmpty ? nil : bits.trailingZeroBitCount }

    package func contains(_ partition: Int) -> Bool { bits & (1 << partition) != 0 }
    func intersection(_ other: Self) -> Self { Self(bits: bits & other.bits) }

    mutating func insert(_ partition: Int) { bits |= 1 << partition }
    mutating func remove(_ partition: Int) { bits &= ~(1 << partition) }
    mutating func subtract(_ other: Self) { bits &= ~other.bits }
}
