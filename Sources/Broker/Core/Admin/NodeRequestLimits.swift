import Base

/// The bounds of the query door: what those who ask from outside the loops may make a node hold.
package enum NodeRequestLimits {
    /// Requests without an answer, on the whole node.
    package static let openMax = 1_024
    /// Nobody waits longer for an answer of another node.
    package static let responseWithin = Duration.seconds(60)
    /// How long a change of a stored session's subscription waits for an earlier one of the same
    /// filter, before it is refused as `busy`: nobody would expect it later.
    package static let changeWaitsMax = Duration.seconds(10)
    /// Bytes of those requests.
    package static let openBytesMax = 64 << 20
    /// Bytes of one request; a payload is the largest part of it.
    package static let requestBytesMax = 16 << 20
    /// Items in one page of anything.
    package static let pageMax = 1_000
    /// Connections looked at for one page, found or not.
    package static let scanMax = 20_000
    /// Tenants whose counters stand apart in one worker's figures; further ones are added up.
    package static let tenantsInMetrics = 1_000
    /// User properties of one message.
    package static let userPropertiesMax = 100
}
