import Base

/// What a reader of a stream has yet to read.
package struct StreamBacklog: Equatable, Sendable {
    /// The messages after its position, whether they match or not.
    package var lag: UInt64 = 0
    /// Those that match. Nil if there are too many to examine.
    package var messages: UInt64? = 0
    /// When the oldest match was published.
    package var oldestAt: WallTime?
    /// Whether unread messages are already gone.
    package var hasGap = false

    package init() {}

    /// Adds the backlog of other partitions.
    package mutating func add(_ other: StreamBacklog) {
        lag += other.lag
        messages = messages.flatMap { own in other.messages.map { own + $0 } }
        oldestAt = [oldestAt, other.oldestAt].compactMap { $0 }.min()
        hasGap = hasGap || other.hasGap
    }
}
