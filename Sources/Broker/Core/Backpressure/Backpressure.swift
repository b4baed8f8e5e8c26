import Base
import Inbox
import KV

/// What a worker remembers in order to slow publishers down. Each part is empty while every
/// subscriber keeps up.
///
/// Owned by one worker. Bounded by the queues' headroom (`InboxLimits.headroomMessages`), because
/// every delayed acknowledgement belongs to a queued message. Dictionaries are never iterated
/// where the order matters.
struct Backpressure {
    /// Made when the message that is being delivered enters a nearly full queue of a clean session.
    var current: DelayedAcknowledgement?
    /// Acknowledgements that no queue delays any more; sent at the end of the turn.
    var due: [DelayedAcknowledgement] = []
    /// Clean sessions of this worker that delay acknowledgements.
    var cleanSessions: [SessionRef: CleanSessionDelays] = [:]
    /// Queues of persistent sessions and groups that delay acknowledgements, by `queueKey`.
    var storedQueues: [UInt64: StoredQueueDelays] = [:]
    /// Subscribers that are not read because they have too many publishes open.
    var pausedSubscribers: [SessionRef] = []
    var pausedSubscriberSet: Set<SessionRef> = []
    /// Publishers that are not read because too many commands wait for an inbox range.
    var crowdedRanges: [CrowdedRange] = []
}

/// An inbox range for which too many commands wait, and the publishers that were paused for it.
struct CrowdedRange {
    let range: RangeID
    let key: [UInt8]
    var publishers: [SessionRef]
}

/// The acknowledgement of one message, which waits for clean sessions of this worker.
final class DelayedAcknowledgement {
    /// Sessions that delay it, and one more until `end` is set.
    var remaining = 1
    var end = FanOutEnd.nobody
}
