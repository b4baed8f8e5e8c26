import Base
import Inbox
import Policy

/// The queues of persistent sessions and shared groups that delay publishes of one worker.
///
/// Owned by one worker, and empty while all subscribers keep up. A queue has an entry and a timer
/// exactly while it delays a publish. Bounded by the queues' headroom
/// (`InboxLimits.headroomMessages`), because every delayed publish belongs to a queued message.
struct StoredBackpressure {
    /// Keyed by a hash of tenant and client ID, which is also the timer's token. Never iterated.
    private var queues: [UInt64: StoredQueueDelays] = [:]

    subscript(key: UInt64) -> StoredQueueDelays? { queues[key] }

    /// Makes a publish wait for `queue`, which is either an entry of this table or a new one.
    mutating func delay(
        _ tracker: TrackerRef, for queue: StoredQueueDelays, deadline: Instant,
        waitsWhileFull: Bool, _ timers: inout TimerWheel, now: Instant
    ) {
        queue.add(tracker, deadline: deadline, waitsWhileFull: waitsWhileFull)
        guard queue.timer == .none else { return }
        queues[queue.key] = queue
        scheduleQuery(queue, &timers, now: now)
    }

    /// Handles the response to a progress query (nil if it failed), and returns the publishes that
    /// no longer need to wait.
    mutating func endQuery(
        of queue: StoredQueueDelays, _ progress: QueueProgress?, deadline: Instant,
        _ timers: inout TimerWheel, now: Instant
    ) -> [TrackerRef] {
        guard queues[queue.key] === queue else { return [] }
        let released = queue.endQuery(progress, deadline: deadline)
        scheduleQuery(queue, &timers, now: now)
        return released
    }

    /// Sets the timer for the next query or deadline. Removes the queue's entry if it no longer
    /// delays any publish.
    mutating func scheduleQuery(
        _ queue: StoredQueueDelays, _ timers: inout TimerWheel, now: Instant
    ) {
        timers.cancel(queue.timer)
        guard let deadline = queue.deadline else { return queues[queue.key] = nil }
        let spacing = WorkerLimits.progressQuerySpacing * queues.count
        let next = queue.isQueryInFlight ? deadline : now + max(queue.interval, spacing)
        queue.timer = timers.schedule(
            at: min(next, deadline), token: queue.key, kind: TimerKind.storedDelays.rawValue)
    }
}
