import Base

extension WorkerServices {
    /// Schedules a retry that is never dropped, because it completes something that was promised:
    /// a will, a lease, a group leave or a stored change. That state bounds the number of such
    /// retries, so they may exceed `retriesMax`.
    func retryLater(_ work: RetriedWork) { operations.retryLater(work, &timers, now: now) }

    func retryLater(_ retry: @escaping () -> Void) { retryLater(.rare(retry)) }

    /// `intervals` is the number of further retry intervals to wait.
    func retryLater(skipping intervals: Int, _ retry: @escaping () -> Void) {
        retryLater { [self] in intervals > 0 ? retryLater(skipping: intervals - 1, retry) : retry()
        }
    }

    /// Schedules a retry of work that can fail instead. Returns false if the queue is full.
    func isRetried(_ retry: @escaping () -> Void) -> Bool {
        guard hasRoomForRetry else { return false }
        retryLater(retry)
        return true
    }

    var hasRoomForRetry: Bool { operations.hasRoomForRetry }
}
