import Base

/// A length of a node's log: a segment, and a size within it. Every start begins a new segment.
///
/// ```
///   segment u64 | size u32
/// ```
package struct LogMark: Comparable, Sendable, WireRecord {
    package static let zero = LogMark(segment: 0, size: 0)

    package var segment: UInt64
    package var size: Int

    package init(segment: UInt64, size: Int) {
        self.segment = segment
        self.size = size
    }

    package static func < (left: LogMark, right: LogMark) -> Bool {
        (left.segment, left.size) < (right.segment, right.size)
    }

    package static var blank: Self { zero }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&segment)
        wire.number(&size, .u32)
    }
}
