import Base
import Broker

/// Decides when the allocator must return freed memory to the kernel. Owned by loop 0.
///
/// The allocator keeps freed memory for ten seconds, and that counts towards `limits.memory`. A
/// small node that reads a backlog frees a third of its limit in a second. Returning that only
/// under pressure would be too late, because the node would already have refused publishes.
/// ```
///   lowest use since the last trim ------- trim here ------- limits.memoryHighPercent
/// ```
/// A node with much room, or with a steady use, therefore hardly ever pays for a trim.
package struct MemoryTrimPolicy {
    /// About the most by which freed memory grows in the second between two measurements.
    private static let burstBytes = 128 << 20
    /// Growth below this fraction of the limit is not worth the page faults that follow a trim.
    private static let growthDivisor = 64
    /// A shortage would otherwise outlast its cause.
    private static let shortageInterval = Duration.seconds(2)

    /// In bytes, since the last trim.
    private var lowestUse = Int.max
    private var nextShortageTrim = Instant.zero

    package init() {}

    /// Whether the node has so little room that one measurement a second is too few.
    package static func isTight(used: Int, _ limits: NodeLimits) -> Bool {
        limits.memory > 0 && highMark(limits) - used < burstBytes
    }

    /// `isShort` says that the node or a tenant has reached its limit.
    package mutating func shouldTrim(used: Int, _ limits: NodeLimits, isShort: Bool, now: Instant)
        -> Bool
    {
        lowestUse = min(lowestUse, used)
        let room = Self.highMark(limits) - lowestUse
        let growthMax = max(room / 2, limits.memory / Self.growthDivisor)
        let hasGrown = limits.memory > 0 && used - lowestUse >= growthMax
        guard hasGrown || isShort && now >= nextShortageTrim else { return false }
        lowestUse = used
        nextShortageTrim = now + Self.shortageInterval
        return true
    }

    private static func highMark(_ limits: NodeLimits) -> Int {
        limits.memory / 100 * limits.memoryHighPercent
    }
}
