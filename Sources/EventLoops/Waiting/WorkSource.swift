import Base
import CLinux

/// How a thread has passed the time between two turns.
enum Wait {
    /// It had work left, so it polled its sockets without waiting.
    case none
    /// It paused or slept, and then polled.
    case complete
    /// A commit interrupted its pause. New input is still in the sockets.
    case interrupted
}

/// What one thread serves: a single loop, or all loops of a `Carrier`. Both pause and sleep with
/// `awaitWork`.
protocol WorkSource: AnyObject {
    /// The handle through which other threads wake this one.
    var handle: LoopHandle { get }
    /// Whether the last turn has left something to do.
    var hasWork: Bool { get }
    /// Whether mail or a signal has arrived.
    var hasMail: Bool { get }
    /// Whether mail is held back for a full ring.
    var isMailBlocked: Bool { get }
    var nextDeadline: Instant { get }
    /// The reads so far.
    var readCount: UInt64 { get }
    var pendingWrite: WriteRing? { get }

    /// Collects the events of the sockets: see `Poller.wait`.
    func poll(_ nanoseconds: Int64)
    func recordPause()
}

extension WorkSource {
    /// Waits for work for at most `limit`, or indefinitely if `limit` is nil. The caller must look
    /// at its mail next.
    @inline(__always)
    func awaitWork(_ wakeUps: inout WakeUpLimit, atMost limit: Duration?) -> Wait {
        defer { if wakeUps.isActive { handle.expectUrgentMail() } }
        if hasWork {
            poll(0)
            return .none
        }
        if wakeUps.isActive, !isMailBlocked, pause(&wakeUps) { return .interrupted }
        handle.prepareToSleep()
        poll(hasMail ? 0 : sleepTime(limit))
        handle.endSleep()
        return .complete
    }

    /// Returns the nanoseconds until the next deadline, or -1 to sleep indefinitely.
    private func sleepTime(_ limit: Duration?) -> Int64 {
        var time = Int64.max
        // A full mail ring gives no notification when it has space again, so check again soon.
        if isMailBlocked { time = 1_000_000 }
        if let limit { time = min(time, limit.nanoseconds) }
        let deadline = nextDeadline
        if deadline != .distantFuture {
            time = min(time, Int64(clamping: deadline.nanoseconds(since: System.now)))
        }
        return time == .max ? -1 : time
    }

    /// Waits for the rest of the interval. Returns true if a completed write or urgent mail needs a
    /// turn before that. The thread is not marked as asleep, so other mail does not wake it.
    @inline(never)
    private func pause(_ wakeUps: inout WakeUpLimit) -> Bool {
        var time = wakeUps.pause(at: System.now, reads: readCount)
        guard time > 0 else { return false }
        recordPause()
        while time > 0 {
            if wakeUps.allowsMailTurn, handle.prepareToPause(), hasMail {
                wakeUps.recordMailTurn()
                return true
            }
            if let write = pendingWrite {
                // Urgent mail waits for the write, as the commits that it causes would.
                write.wait(time)
                if write.hasCompleted { return true }
            } else if wakeUps.allowsMailTurn {
                handle.pause(time)
            } else {
                apus_pause(time)
            }
            time = wakeUps.pause(at: System.now, reads: readCount)
        }
        return false
    }
}
