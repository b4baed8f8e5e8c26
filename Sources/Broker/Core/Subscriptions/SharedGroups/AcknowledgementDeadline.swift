import Base

/// Measures how long a member of a group takes for its oldest unacknowledged message.
///
/// The time begins when a message becomes the oldest, not when it is sent. A consumer that works
/// through its window in order is therefore judged by its time for one message. Owned by the
/// `GroupMembership`, which samples it, so a deadline is noticed late but never early.
struct AcknowledgementDeadline {
    /// A timeout is sampled this often, so that it is noticed at most a quarter late.
    private static var samplesPerTimeout: Int { 8 }

    private var oldest: (sequence: UInt64, since: Instant)?

    static func interval(for timeout: Duration) -> Duration {
        min(timeout / samplesPerTimeout, WorkerLimits.groupCreditInterval)
    }

    /// Returns for how long the message has been the oldest. Nil restarts the measurement.
    mutating func sample(oldest sequence: UInt64?, now: Instant) -> Duration {
        if sequence != oldest?.sequence { oldest = sequence.map { ($0, now) } }
        return oldest.map { now - $0.since } ?? .zero
    }
}
