/// The key order of every store: lexicographic by unsigned byte, with a prefix before its
/// extensions.
@usableFromInline
package enum KeyOrder {
    /// Negative, zero or positive as `left` comes before, equals or comes after `right`.
    @inlinable
    package static func compare(
        _ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer
    ) -> Int {
        let count = min(left.count, right.count)
        var offset = 0
        while offset &+ 8 <= count {
            let leftWord = word(left, offset)
            let rightWord = word(right, offset)
            if leftWord != rightWord { return leftWord < rightWord ? -1 : 1 }
            offset &+= 8
        }
        while offset < count {
            if left[offset] != right[offset] { return left[offset] < right[offset] ? -1 : 1 }
            offset &+= 1
        }
        return left.count &- right.count
    }

    @inlinable
    package static func compare(_ left: RawSpan, _ right: RawSpan) -> Int {
        left.withUnsafeBytes { first in right.withUnsafeBytes { compare(first, $0) } }
    }

    @inlinable
    package static func compare(_ left: [UInt8], _ right: RawSpan) -> Int {
        left.withUnsafeBytes { first in right.withUnsafeBytes { compare(first, $0) } }
    }

    @inlinable
    package static func compare(_ left: [UInt8], _ right: [UInt8]) -> Int {
        left.withUnsafeBytes { first in right.withUnsafeBytes { compare(first, $0) } }
    }

    /// The eight bytes at `offset` as a number with the same ordering. Missing bytes count as zero,
    /// so keys with equal numbers must be compared in full.
    @inlinable
    package static func prefix(_ bytes: UnsafeRawBufferPointer, from offset: Int = 0) -> UInt64 {
        if offset &+ 8 <= bytes.count { return word(bytes, offset) }
        var value: UInt64 = 0
        var position = offset
        while position < offset &+ 8 {
            value = value &<< 8 | (position < bytes.count ? UInt64(bytes[position]) : 0)
            position &+= 1
        }
        return value
    }

    @inlinable
    static func word(_ bytes: UnsafeRawBufferPointer, _ offset: Int) -> UInt64 {
        UInt64(bigEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self))
    }
}
