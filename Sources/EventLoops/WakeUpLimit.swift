import Base

/// Lets a loop wake at most once per `interval`, and then handle everything that has arrived.
///
/// Waking a thread costs more than handling a small message, and so does a disk sync. With an
/// interval, all events in it share one of each. Mail, timers and completed writes wait too.
///
/// ```
///   without   event, turn   event, turn   event, turn            silence   event, turn
///   with      event, turn, pause . . . . . . . turn, pause . .   silence   event, turn
/// ```
/// Owned by one loop. The handler chooses the interval: see `EventLoop.limitWakeUps`.
package struct WakeUpLimit {
    /// A shorter pause, in nanoseconds, is not worth its system call.
    private static var pauseMin: UInt64 { 20_000 }
    /// After a turn with this many reads, more input may be waiting for a free receive buffer. A
    /// pause would then limit the throughput, and save little.
    package static var fullTurnReads: UInt64 { 128 }

    package var interval = Duration.zero
    /// The start of the first turn after the last sleep or pause.
    private var wokeAt = Instant.zero
    /// `LoopCounters.reads` at the start of the last turn.
    private var readsBefore: UInt64 = 0

    package init() {}

    /// `reads` is the loop's count of reads so far.
    package mutating func beginTurn(at now: Instant, hasWaited: Bool, reads: UInt64) {
        if hasWaited { wokeAt = now }
        readsBefore = reads
    }

    /// The nanoseconds for which an idle loop pauses before it waits for events, or 0.
    package func pause(at now: Instant, reads: UInt64) -> Int64 {
        guard reads &- readsBefore < Self.fullTurnReads else { return 0 }
        let left = (wokeAt + interval).nanoseconds(since: now)
        return left < Self.pauseMin ? 0 : Int64(clamping: left)
    }
}
