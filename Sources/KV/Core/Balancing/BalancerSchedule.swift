import Base

/// When a loop's balancer runs. It ends an interval regularly while it is awake, and once in
/// `BalancerLimits.idleIntervals` while it sleeps.
///
/// Invariant: `nextDue` is the earlier of the end of the interval and the next exchange.
struct BalancerSchedule {
    private(set) var nextDue = Instant.distantFuture
    private var intervalStart = Instant.zero
    private var intervalEnd = Instant.distantFuture
    private var exchangeDue = Instant.distantFuture
    private var isAsleep = true

    /// Starts an interval, unless one is running.
    mutating func wake(interval: Duration, at now: Instant) {
        guard isAsleep else { return }
        isAsleep = false
        intervalStart = now
        intervalEnd = now + interval
        nextDue = min(intervalEnd, exchangeDue)
    }

    /// Schedules an exchange: outcomes are collected, and reports are sent and passed on.
    mutating func exchange(by time: Instant) {
        exchangeDue = min(exchangeDue, time)
        nextDue = min(intervalEnd, exchangeDue)
    }

    /// Clears the scheduled exchange. Every run of the balancer makes one.
    mutating func beginRun() {
        exchangeDue = .distantFuture
        nextDue = intervalEnd
    }

    /// If the interval is over, starts the next one and returns the length of the old one.
    mutating func endInterval(next interval: Duration, at now: Instant) -> Duration? {
        guard intervalEnd <= now else { return nil }
        let length = now - intervalStart
        isAsleep = true
        wake(interval: interval, at: now)
        return length
    }

    mutating func sleep(until time: Instant) {
        isAsleep = true
        intervalEnd = time
        nextDue = min(intervalEnd, exchangeDue)
    }
}
