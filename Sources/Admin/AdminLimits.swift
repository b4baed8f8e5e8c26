import Base

/// The limits of the HTTP listener, which bound the resources that its clients can consume on a
/// node.
package enum AdminLimits {
    /// The connections that the node's reserve of descriptors covers. They need no room in the
    /// `RequestTable`. Further ones wait in the kernel's accept queue.
    package static let reservedConnections = 256
    /// The connections beyond that which may have lost their room in the table.
    package static let connectionsExcessMax = 32
    package static let backlog = 4_096
    static let acceptsPerTurn = 16
    /// A connection is closed to make room for another only after this long without progress.
    package static let evictionSilence = Duration.seconds(3)
    /// What a connection is charged in the table, and the longest head that this covers. With TLS,
    /// it is also charged for its handshake and a whole record.
    static let connectionBytes = 8 << 10
    static let tlsConnectionBytes = 32 << 10
    /// The maximum number of API requests in flight in each pool of `RequestSlots`: of the
    /// cluster's administrators, for metrics, and of all others. Further ones wait.
    package static let requestsMax = 64
    package static let metricsRequestsMax = 32
    package static let sharedRequestsMax = 128
    /// The requests that wait for a slot get status 503 if their owner gets none for this long.
    package static let slotSilenceTime = Duration.seconds(1)
    /// Below `reservedConnections`, so that some connections are always idle.
    package static let allRequestsMax = requestsMax + metricsRequestsMax + sharedRequestsMax
    /// The maximum total size and number of the header fields of one request.
    package static let headerBytesMax = 16 << 10
    package static let headerFieldsMax = 100
    /// The maximum size of a request's path and query, excluding a page cursor.
    package static let targetBytesMax = 8 << 10
    /// The maximum size of a page cursor, which holds up to two topics of 64 KiB in base64.
    package static let cursorBytesMax = 176 << 10
    /// The HTTP decoder's size limit for the target and the header fields together.
    package static let headBytesMax = targetBytesMax + cursorBytesMax + headerBytesMax
    /// The maximum size of the bodies in one pool of `RequestSlots`, not counting the first
    /// `smallBodyBytes` of each. A request that exceeds it gets status 503.
    package static let openBodyBytesMax = 64 << 20
    package static let smallBodyBytes = 64 << 10
    /// A body that is known to exceed this size waits for a `BodyCharge` instead.
    package static let largeBodyBytes = 1 << 20
    /// How long a request head may take, from its first byte or from the start of the connection.
    package static let headTime = Duration.seconds(10)
    /// How long the body of a request or a response may go without progress.
    package static let silenceTime = Duration.seconds(15)
    /// How long a refusal that follows `100 Continue` waits for the body to begin.
    static let refusalDelay = Duration.seconds(1)
    /// The deadline of a handler, from the end of the request's body.
    package static let requestTime = Duration.seconds(15)
    /// The connection is closed if a handler overruns its deadline by this much.
    static let overrunTime = Duration.milliseconds(500)
    /// How long a connection stays open between requests. Clients must close first, or a request
    /// could cross the close. This is no usual period of a program, and exceeds Go's 90 s.
    package static let idleTime = Duration.seconds(125)
    /// How much of that time a connection keeps its entry in the `RequestTable`, for the caller's
    /// next request.
    static let parkedIdleTime = Duration.seconds(10)
    /// How long a worker may take to respond to a health check.
    package static let healthTime = Duration.milliseconds(1_000)
    /// How long connections may take to close when the listener stops.
    package static let stopTime = Duration.seconds(2)
    /// The default and maximum number of items in one page.
    package static let pageDefault = 100
    package static let pageMax = 1_000
    /// The maximum number of worker queries for one page. Items not found by then are left for the
    /// next page.
    package static let queriesPerPage = 64
    /// How long a split or a transfer waits for its range to have a leader.
    package static let leaderSearchTime = Duration.seconds(4)
    /// The redirects to a range's leader that are followed without a pause: one to the leader's
    /// node, one to its loop, and one more in case the leader has just changed.
    package static let redirectsMax = 3
    /// How long a completed split or transfer waits until this node's list of ranges shows it.
    package static let rangeUpdateTime = Duration.seconds(2)
    /// The pause between two attempts during those waits.
    package static let pollInterval = Duration.milliseconds(50)
    /// How long one pre-splitting request starts splits, and how many it runs at once. With
    /// `allRequestsMax` requests, that stays below `NodeRequestLimits.openMax`.
    package static let presplitTime = Duration.seconds(5)
    package static let presplitConcurrency = 8
}
