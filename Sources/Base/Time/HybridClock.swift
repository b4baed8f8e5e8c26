/// A hybrid logical clock timestamp: milliseconds since 1970 in the high bits, and a logical
/// counter within the millisecond in the low bits. An event's stamp is later than every stamp that
/// its clock had adopted before.
package struct HybridStamp: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// Milliseconds in the upper 48 bits.
    package var rawValue: UInt64

    package init(_ rawValue: UInt64) { self.rawValue = rawValue }

    package init(_ time: WallTime) { rawValue = min(time.milliseconds, 1 << 48 - 1) << 16 }

    /// Earlier than every other stamp.
    package static let none = HybridStamp(0)

    package var milliseconds: UInt64 { rawValue >> 16 }

    package static func < (left: HybridStamp, right: HybridStamp) -> Bool {
        left.rawValue < right.rawValue
    }

    package var description: String { "\(milliseconds) ms + \(rawValue & 0xFFFF)" }
}

/// A hybrid logical clock. Its stamps are causally ordered across nodes and stay close to the wall
/// clock.
///
/// The clock advances to the stamps that it receives from other nodes. It ignores a stamp that is
/// too far ahead, so that one node with a wrong clock cannot drag the others along. Stamps are used
/// for ordering and tie-breaking only, and no safety property depends on them. The time is passed
/// in as an argument.
package struct HybridClock: Sendable {
    /// A stamp that is more than this far ahead of the wall clock is not adopted.
    package static let aheadMax = Duration.milliseconds(500)

    /// The latest stamp that was issued or adopted.
    package private(set) var last = HybridStamp.none

    package init() {}

    /// Issues a stamp for a local event. It is later than all earlier stamps.
    package mutating func next(_ wallTime: WallTime) -> HybridStamp {
        last = max(HybridStamp(last.rawValue + 1), HybridStamp(wallTime))
        return last
    }

    /// Adopts a stamp received from another node. Returns false, without adopting it, if it is too
    /// far ahead.
    package mutating func hear(_ stamp: HybridStamp, _ wallTime: WallTime) -> Bool {
        let limit = wallTime.milliseconds + UInt64(Self.aheadMax.nanoseconds / 1_000_000)
        guard stamp.milliseconds <= limit else { return false }
        last = max(last, stamp)
        return true
    }
}
