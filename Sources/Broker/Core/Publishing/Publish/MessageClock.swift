import Base

/// The clock for message timestamps and expiry. It follows the clock of the `system` range's
/// leader.
///
/// A message's publisher and its receivers may be on nodes whose clocks differ by more than the
/// message's expiry interval. Each node therefore tracks the offset of the leader's clock from its
/// own. A sample only gives the leader's time at some moment since the request was sent, so the
/// offset changes only when a sample contradicts it. A standalone node, or one without a sample
/// yet, uses its own clock. Owned by one worker.
package struct MessageClock {
    /// The offset in milliseconds to add to this node's time to get message time.
    package private(set) var lead: Int64

    package init(lead: Int64 = 0) { self.lead = lead }

    package func time(at hostTime: WallTime) -> WallTime {
        WallTime(milliseconds: UInt64(max(0, Int64(clamping: hostTime.milliseconds) &+ lead)))
    }

    /// Applies a sample: the leader's clock read `time` at some moment between `askedAt` and `now`.
    /// `hostTime` is this node's steady time at `now`.
    package mutating func hear(
        _ time: WallTime, since askedAt: Instant, at now: Instant, _ hostTime: WallTime
    ) {
        // Clamp the inputs so that the sums cannot overflow, whatever value was received.
        let heard = Int64(min(time.milliseconds, 1 << 60))
        let least = heard - Int64(min(hostTime.milliseconds, 1 << 60))
        // Both clocks are read in whole milliseconds.
        let most = least + Int64(now.nanoseconds(since: askedAt) / 1_000_000) + 1
        lead = min(max(lead, least), most)
    }
}
