import Base

/// Measures how long a member of a group takes for its oldest unacknowledged message.
///
/// The time begins when a message becomes the oldest, not when it is sent. A consumer that works
/// through its window in order is therefore judged by its time for one message. The time
/// also restarts while the client finishes messages that may be ahead, such as those of its other
/// subscriptions. Owned by the
/// `GroupMembership`, which samples it, so a deadline is noticed late but never early.
struct AcknowledgementDeadline {
    /// A timeout is sampled this often, so that it is noticed at most a quarter late.
    private static var samplesPerTimeout: Int { 8 }

    private var oldest: UInt64?
    private var since = Instant.zero
    /// The connection's count of finished messages at the last sample.
    private var finishedTotal: UInt64 = 0
    /// The unfinished messages that may be ahead of the oldest.
    private var ahead = 0

    static func interval(for timeout: Duration) -> Duration {
        min(timeout / samplesPerTimeout, WorkerLimits.groupCreditInterval)
    }

    /// Returns for how long the client has been at the message. Nil restarts the measurement. The
    /// counts are those of the whole connection.
    mutating func sample(
        oldest sequence: UInt64?, unfinished: Int, finishedTotal total: UInt64, now: Instant
    ) -> Duration {
        let finished = Int(clamping: total &- exchange(&finishedTotal, with: total))
        if sequence != oldest || sequence == nil {
            oldest = sequence
            ahead = unfinished - 1
            since = now
        } else if finished > 0, ahead > 0 {
            ahead -= finished
            since = now
        }
        return now - since
    }
}
