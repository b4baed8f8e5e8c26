import Base
import Inbox
import KV

/// The acknowledgements that wait for one clean session to take messages from its queue.
///
/// For each message that is acknowledged, one message must leave the queue, so the backlog cannot
/// grow. Targets and deadlines increase from the oldest delay to the newest.
final class CleanSessionDelays {
    private struct Delay {
        let acknowledgement: DelayedAcknowledgement
        /// The delay ends when `consumed` reaches this value.
        let target: UInt64
        let deadline: Instant
    }

    private var delays: ArraySlice<Delay> = []
    /// The number of messages that have left the queue since this object was created.
    private var consumed: UInt64 = 0
    /// Fires no later than `deadline`.
    var timer = TimerID.none

    var deadline: Instant? { delays.first?.deadline }

    /// Delays `acknowledgement`. `backlog` is the number of messages in the queue, including the
    /// new one.
    func add(_ acknowledgement: DelayedAcknowledgement, backlog: Int, deadline: Instant) {
        let least = consumed + InboxLimits.progressMin(backlog: UInt64(backlog))
        let target = max(least, (delays.last?.target ?? 0) + 1)
        acknowledgement.hold()
        delays.append(Delay(acknowledgement: acknowledgement, target: target, deadline: deadline))
    }

    /// Records that `count` messages have left the queue. Calls `release` for each delay that
    /// reaches its target.
    func recordConsumed(_ count: Int, release: (DelayedAcknowledgement) -> Void) {
        consumed += UInt64(count)
        while let first = delays.first, first.target <= consumed {
            release(delays.removeFirst().acknowledgement)
        }
    }

    func releaseAll(_ release: (DelayedAcknowledgement) -> Void) {
        for delay in delays { release(delay.acknowledgement) }
        delays = []
    }
}
