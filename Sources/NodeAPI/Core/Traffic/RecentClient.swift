import Base

/// The sum of the connections of one client ID that a worker has recently closed.
package struct RecentClient: Equatable, Sendable, WireRecord {
    package var client = RankingPage.Client()
    package var connects: UInt64 = 0
    /// In thousandths per second.
    package var rates = Traffic()
    package var connectRate: UInt64 = 0

    package init() {}

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&client)
        wire.field(&connects)
        wire.field(&rates)
        wire.field(&connectRate)
    }
}
