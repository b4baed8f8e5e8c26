import Base
import Inbox

/// Follows a group's queue until it has delivered the messages that a hand-over has added.
final class DeliveryWait {
    private static var stallTime: Duration { .seconds(3) }

    /// The newest message at the first report.
    private var target: UInt64?
    /// The oldest message, and since when it has been the oldest.
    private var oldest: (sequence: UInt64, since: Instant)?
    private var attempts = 0

    /// Records a report of the queue.
    func isOver(_ progress: QueueProgress, now: Instant) -> Bool {
        let target = target ?? progress.newestSequence
        self.target = target
        if oldest?.sequence != progress.oldestSequence { oldest = (progress.oldestSequence, now) }
        return progress.oldestSequence > target
    }

    func isStalled(now: Instant) -> Bool { oldest.map { now >= $0.since + Self.stallTime } == true }

    /// The retry intervals to skip. They grow, because the members may be offline for long.
    func nextPause() -> Int {
        attempts += 1
        return min(attempts / 4, WorkerLimits.refusedPauseMax)
    }
}
