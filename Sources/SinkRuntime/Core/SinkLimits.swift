/// The fixed limits and intervals of sinks and sources.
package enum SinkLimits {
    /// The bytes of messages that the partitions on one node read ahead. They get equal shares.
    static let nodeCreditBytes = 256 << 20
    /// A partition reads this many batches ahead, and at least the following amounts.
    static let creditBatches = 4
    static let creditMessagesMin = 8_192
    static let creditBytesMin = 2 << 20
    /// How far a partition reads ahead while its destination refuses all that it has read. A much
    /// longer burst would fill the dead letters anyway.
    static let searchBytes = 32 << 20
    /// The memory of a small waiting message. It turns a window into a number of messages.
    static let bytesPerMessage = 512
    /// The newest messages of a queue that show whether others wait beyond the search.
    static let sampledMessages = 16
    /// A letter from another system is shortened to this size if it exceeds a quarter of all room.
    static let inboundLetterBytes = 64 << 10
    /// The retained messages that are read at once.
    static let retainedPage = 64
    /// A message that has passed this many sinks is in a loop.
    static let hopsMax = 8
    /// So is one that has passed this many together with the requests that it answers.
    static let viaEntriesMax = 32

    static let retryDelayMin = Duration.milliseconds(250)
    static let retryDelayMax = Duration.seconds(30)
    /// The longest pause that a destination can ask for.
    static let retryAfterMax = Duration.seconds(600)
    /// How often a node checks who owns each partition, and an idle connector its connection.
    static let reviewInterval = Duration.seconds(1)
    /// After this long without messages or changes, a sink is quiet; see `Quietness`.
    package static let quietTime = Duration.seconds(5)
    /// How often a quiet sink checks its owners, its queues and its connections.
    package static let quietInterval = Duration.seconds(30)
    /// How soon a review that has failed is repeated.
    static let reviewRetry = Duration.milliseconds(200)
    /// How long each node in the ranking waits for the one before it to attach.
    package static let takeoverStep = Duration.seconds(2)
    /// How long a partition that is told to stop may wait for its destination's confirmation.
    package static let stopTime = Duration.seconds(4)
    /// How long a change of `from` waits for the rest of the old source. Without a backlog, the
    /// operator can then delete the stream or change `from` again at once.
    static let handoverTime = Duration.seconds(3)
    /// How long a probe waits for a connection, and the pause between two probes.
    static let probeTime = Duration.seconds(2)
    /// How long a node leaves a partition to others after it could not reach the destination.
    package static let cutOffTime = Duration.seconds(600)
    /// An owner stops if the queue's range has not confirmed it for this long. The time in which
    /// the sink is quiet does not count.
    static let unconfirmedOwnerTime = Duration.seconds(10)
    /// After this long without entries, a reader checks whether the leader has lost its credit.
    static let silenceTime = Duration.milliseconds(500)
}
