import Base

/// Limits on the resources that admin requests from outside the loops can make a node use.
package enum NodeRequestLimits {
    /// The maximum number of pending requests on the whole node.
    package static let openMax = 6_144
    /// The timeout for a response from another node.
    package static let responseWithin = Duration.seconds(60)
    /// How long a subscription change for a persistent session waits for an earlier change of the
    /// same filter. After that it is rejected as `busy`, because the caller would not expect it to
    /// take effect any later.
    package static let changeWaitsMax = Duration.seconds(10)
    /// The maximum total size of the pending requests in bytes. It leaves room for the cluster's
    /// administrator when the HTTP API's shared pool is full.
    package static let openBytesMax = 96 << 20
    /// The maximum size of one request in bytes. Most of a large request is its payload.
    package static let requestBytesMax = 16 << 20
    /// The maximum number of items in one page of any list.
    package static let pageMax = 1_000
    /// The maximum number of connections and subscriptions scanned for one page, whether they match
    /// or not.
    package static let scanMax = 8_192
    /// The maximum number of connections that one request closes.
    package static let disconnectsMax = 256
    /// The maximum number of retained topics that one request examines for expiry.
    package static let retainedPerExpiry = 512
    /// The maximum number of tenants with their own counters in one worker's metrics. Further
    /// tenants are aggregated.
    package static let tenantsInMetrics = 1_000
    /// The maximum number of user properties in one message.
    package static let userPropertiesMax = 100
}
