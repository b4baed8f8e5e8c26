import Base

/// The limits of searches and bulk changes.
package enum DataLimits {
    /// The maximum number of messages in one batch, and of client IDs in one disconnect request.
    package static let itemsMax = 1_000
    /// How many of their requests are in flight at once. With `AdminLimits.allRequestsMax` HTTP
    /// requests and `idleRequestsMax`, that stays below `NodeRequestLimits.openMax`.
    package static let concurrency = 12
    /// The same while the node has fewer than `idleRequestsMax` pending. It is also the most calls
    /// that one turn of a worker begins for a request.
    package static let window = 100
    static let idleRequestsMax = 1_024
    /// The number of subscriptions after which a page of subscribers ends.
    package static let subscriptionsPerPage = 10_000
    /// How long a search of all tenants starts further steps before it responds with a cursor.
    package static let searchTime = Duration.seconds(2)
    /// The size of the retained messages after which a page of them ends.
    package static let retainedBytesPerPage = 32 << 20
    /// How long a bulk change starts further steps before it responds with a cursor.
    package static let bulkTime = Duration.seconds(5)
    /// How long a batch starts further messages.
    static let batchTime = Duration.seconds(10)
    /// The maximum size of an idempotency key in bytes.
    static let idempotencyKeyBytesMax = 128
}
