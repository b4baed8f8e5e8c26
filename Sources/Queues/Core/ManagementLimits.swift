/// The fixed limits and intervals of managed queues.
package enum ManagementLimits {
    /// The partitions of all sinks and sources together. Each has a thread on its owner.
    package static let partitionsMax = 1_024
    /// The default size of a sink that drops its oldest messages, and that of the dead letters.
    package static let droppingQueueBytes = 1 << 30
    package static let deadLetterBytes = 64 << 20
    /// The messages and bytes of one insert, and those that a source has in flight.
    package static let writeMessages = 512
    package static let writeBytes = 1 << 20

    /// The timeout of a request to a range, and that of an operator's whole request.
    package static let requestTime = Duration.seconds(3)
    package static let operationTime = Duration.seconds(10)
    /// How long a change waits for the messages that it would discard. The rest of `operationTime`
    /// is left for the change itself.
    static let drainTime = Duration.seconds(3)
    /// The pause while this node applies a committed change, which takes about one turn.
    static let applyPause = Duration.milliseconds(2)
    /// The pause while a range has no room for another read, which takes about one read from disk.
    static let crowdedPause = Duration.milliseconds(10)
    /// The longest wait between two checks for cancellation.
    package static let waitSlice = Duration.milliseconds(100)
}
