import Base

/// The time by which messages are published and expire: that of the leader of `system`.
///
/// A message's publisher and its receivers may be at nodes whose clocks differ by more than the
/// message has to live. So each node notes how far that time is from its own clock. All it hears is
/// what the time was at some moment since it asked: the difference stays as it is until that proves
/// it wrong. A node alone, or one that has not heard yet, goes by its own clock. Owned by a worker.
package struct MessageClock {
    /// Milliseconds from this node's time to that of messages.
    package private(set) var lead: Int64 = 0

    package init() {}

    package func time(at hostTime: WallTime) -> WallTime {
        WallTime(milliseconds: UInt64(max(0, Int64(clamping: hostTime.milliseconds) &+ lead)))
    }

    /// It was `time` at some moment since `askedAt`; now it is `now` here, or `hostTime`.
    package mutating func hear(
        _ time: WallTime, since askedAt: Instant, at now: Instant, _ hostTime: WallTime
    ) {
        // Sums of such numbers do not overflow, whatever is heard.
        let heard = Int64(min(time.milliseconds, 1 << 60))
        let least = heard - Int64(min(hostTime.milliseconds, 1 << 60))
        // Both clocks are read in whole milliseconds.
        let most = least + Int64(now.nanoseconds(since: askedAt) / 1_000_000) + 1
        lead = min(max(lead, least), most)
    }
}
