/// The fixed limits and intervals of the subscriptions that collect replies.
enum ReplyLimits {
    /// The subscriptions of a node, of which a tenant has at most two. Each has a thread and a
    /// descriptor.
    static let subscriptionsMax = 256
    /// The replies in one queue that have not been read. Further ones displace the oldest.
    static let queueBytes = 64 << 20
    /// The changes of filters that one subscription has in flight.
    static let changesMax = 128
    /// The most partitions that a `SinkQueueID` can name.
    static let partitions = 99

    /// How long a subscription outlives its last request, so that the next one finds it.
    static let idleTime = Duration.seconds(5)
    /// How often a subscription checks that its queue still exists.
    static let checkInterval = Duration.seconds(1)
    /// The pause after a refused change or query, and while a reply has no room.
    static let retryDelay = Duration.milliseconds(10)
}
