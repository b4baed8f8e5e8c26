import Policy
import Sinks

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
    /// In a sink for all tenants, whose messages `expired` and `looped` count.
    package private(set) var expiredByTenant: [TenantName: Int] = [:]
    private(set) var loopedByTenant: [TenantName: Int] = [:]

    package init() {}

    mutating func recordExpired(_ message: SinkMessage) {
        expired += 1
        if let tenant = message.id.tenant { expiredByTenant[tenant, default: 0] += 1 }
    }

    mutating func recordLooped(_ message: SinkMessage) {
        looped += 1
        if let tenant = message.id.tenant { loopedByTenant[tenant, default: 0] += 1 }
    }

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
