import Base
import Inbox
import KV

/// The state that a worker keeps to apply backpressure to publishers. Every field is empty while
/// all subscribers keep up.
///
/// Owned by one worker. Bounded by the queues' headroom (`InboxLimits.headroomMessages`), because
/// every delayed acknowledgement belongs to a queued message. Dictionaries are never iterated
/// where the order matters.
struct Backpressure {
    /// Created when the message currently being delivered enters the nearly full queue of a clean
    /// session.
    var current: DelayedAcknowledgement?
    /// Acknowledgements that are no longer delayed by any queue. They are sent at the end of the
    /// turn.
    var due: [DelayedAcknowledgement] = []
    /// Clean sessions of this worker that delay acknowledgements.
    var cleanSessions: [SessionRef: CleanSessionDelays] = [:]
    /// Queues of persistent sessions and groups that delay acknowledgements, by `queueKey`.
    var storedQueues: [UInt64: StoredQueueDelays] = [:]
    /// Subscribers whose input is paused because they have too many unacknowledged publishes of
    /// their own.
    var pausedSubscribers: [SessionRef] = []
    var pausedSubscriberSet: Set<SessionRef> = []
    /// Publishers whose input is paused because too many commands are pending for an inbox range.
    var congestedRanges: [CongestedRange] = []
}

/// An inbox range with too many pending commands, and the publishers that were paused because of
/// it.
struct CongestedRange {
    let range: RangeID
    let key: [UInt8]
    var publishers: [SessionRef]
}

/// The acknowledgement of one message, delayed by one or more clean sessions of this worker.
final class DelayedAcknowledgement {
    /// The number of sessions that delay the acknowledgement, plus one until `end` is set.
    var remaining = 1
    var end = FanOutEnd.nobody
}
