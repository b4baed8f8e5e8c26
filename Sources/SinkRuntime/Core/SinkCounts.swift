/// What a partition has done with messages.
package struct SinkCounts: Equatable, Sendable {
    /// Confirmed by the destination or, for a source, published.
    package var delivered = 0
    /// Counted once for each attempt that failed.
    package var retried = 0
    package var deadLettered = 0
    /// Not selected by `where`.
    package var filtered = 0
    package var expired = 0
    package var looped = 0
    /// QoS 0 messages for which a source had no room.
    package var shed = 0
    /// The reason for the latest dead letter.
    package var lastRejection: String?

    package init() {}

    package var dropped: Int { expired + looped + shed }

    var numbers: [Int] { [delivered, retried, deadLettered, filtered, expired, looped, shed] }

    /// `numbers` has the layout of that property.
    init(numbers: [Int]) {
        (delivered, retried, deadLettered) = (numbers[0], numbers[1], numbers[2])
        (filtered, expired, looped, shed) = (numbers[3], numbers[4], numbers[5], numbers[6])
    }

    /// Adds the numbers.
    package static func + (left: Self, right: Self) -> Self {
        Self(numbers: zip(left.numbers, right.numbers).map(&+))
    }
}
