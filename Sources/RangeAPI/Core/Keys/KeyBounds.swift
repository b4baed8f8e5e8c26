import Base

/// An interval of a store's key space: `start ..< end`. Without an end it is unbounded above.
@usableFromInline
package struct KeyBounds: Equatable, Sendable {
    /// The inclusive lower bound.
    @usableFromInline package var start: [UInt8]
    /// The exclusive upper bound, or nil if there is none.
    @usableFromInline package var end: [UInt8]?

    @inlinable
    package init(start: [UInt8], end: [UInt8]?) {
        self.start = start
        self.end = end
    }

    package static let all = KeyBounds(start: [], end: nil)

    /// Every key that begins with `prefix`.
    package init(prefix: [UInt8]) {
        start = prefix
        end = KeyBounds.successor(ofPrefix: prefix)
    }

    /// The smallest key greater than all keys that begin with `prefix`, or nil if there is none.
    package static func successor(ofPrefix prefix: [UInt8]) -> [UInt8]? {
        var key = prefix
        while let last = key.popLast() {
            if last < 0xFF { return key + [last + 1] }
        }
        return nil
    }

    @inlinable
    package func contains(_ key: RawSpan) -> Bool {
        guard KeyOrder.compare(start, key) <= 0 else { return false }
        guard let end else { return true }
        return KeyOrder.compare(end, key) > 0
    }

    package func contains(_ key: [UInt8]) -> Bool { contains(key.span.bytes) }

    /// Whether `key` is strictly inside, so that the bounds can be split there.
    package func canBeSplit(at key: [UInt8]) -> Bool {
        contains(key) && KeyOrder.compare(start, key) < 0
    }

    package var isEmpty: Bool {
        guard let end else { return false }
        return KeyOrder.compare(start, end) >= 0
    }

    package func overlaps(_ other: KeyBounds) -> Bool { !intersection(other).isEmpty }

    package func intersection(_ other: KeyBounds) -> KeyBounds {
        let first = KeyOrder.compare(start, other.start) >= 0 ? start : other.start
        guard let end else { return KeyBounds(start: first, end: other.end) }
        guard let otherEnd = other.end else { return KeyBounds(start: first, end: end) }
        return KeyBounds(
            start: first, end: KeyOrder.compare(end, otherEnd) <= 0 ? end : otherEnd)
    }
}
