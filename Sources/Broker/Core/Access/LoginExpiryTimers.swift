import Base

/// The timers that disconnect clients whose token expires, by session index.
///
/// Owned by one worker. Holds at most one timer per live session, and none for a closed one.
struct LoginExpiryTimers {
    /// Timers follow the monotonic clock. Checking this often catches a step of the wall clock.
    private static let waitMillisecondsMax: UInt64 = 600_000

    private var timerIDs: [TimerID] = []

    mutating func schedule(
        _ index: Int32, token: UInt64, inMilliseconds remaining: UInt64,
        _ timers: inout TimerWheel, now: Instant
    ) {
        cancel(index, &timers)
        timerIDs += repeatElement(.none, count: max(0, Int(index) + 1 - timerIDs.count))
        timerIDs[Int(index)] = timers.schedule(
            at: now + .milliseconds(min(remaining, Self.waitMillisecondsMax)), token: token,
            kind: TimerKind.loginExpiry.rawValue)
    }

    @inline(__always)
    mutating func cancel(_ index: Int32, _ timers: inout TimerWheel) {
        guard Int(index) < timerIDs.count else { return }
        timers.cancel(exchange(&timerIDs[Int(index)], with: .none))
    }
}
