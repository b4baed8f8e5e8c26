import Inbox

/// The sizes from which the tables that recognize repeated fan-outs forget finished messages. They
/// affect only cost, which the simulator shows with tiny values.
package struct DeduplicationLimits: Sendable {
    /// The outboxes that one stored queue remembers, and that the clean sessions of a worker do.
    package var marksKept = InboxLimits.sourceMarksKept
    package var seenSourcesKept = 16_384
    /// The idle outboxes whose position their home worker remembers.
    package var outboxQueuesKept = 65_536
    /// How long a finished message is still remembered. A former leader may have a copy in flight
    /// until its node is fenced.
    package var gracePeriod = Duration.seconds(60)

    package init() {}
}
