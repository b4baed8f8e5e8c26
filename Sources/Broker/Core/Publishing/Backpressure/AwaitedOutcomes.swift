import Base

/// The QoS 2 publishes of a persistent session that are stored in its outbox and whose PUBREC has
/// not been sent yet.
///
/// Owned by the session's `StoredState`; bounded by the session's window of open publishes.
struct AwaitedOutcomes {
    /// Oldest first. The sequence of a redelivered publish is 0 until the inbox has reported it.
    private var waiting: [(serial: UInt32, sequence: UInt64)] = []
    /// Whether the timer for the next outcome query is running.
    private var hasTimer = false
    /// The serial of the oldest publish at the time that timer was set.
    private var oldestAtTimer: UInt32?
    var isQueryInFlight = false

    var isUnused: Bool { waiting.isEmpty && !hasTimer && !isQueryInFlight }
    var oldestSerial: UInt32? { waiting.first?.serial }
    var isOldestSequenceUnknown: Bool { waiting.first?.sequence == 0 }

    mutating func add(serial: UInt32, sequence: UInt64) { waiting.append((serial, sequence)) }

    mutating func setSequence(_ sequence: UInt64, of serial: UInt32) {
        if let at = waiting.firstIndex(where: { $0.serial == serial }) {
            waiting[at].sequence = sequence
        }
    }

    /// Removes the publish with this outbox sequence. Returns its serial, or nil if it was not
    /// waiting.
    mutating func remove(sequence: UInt64) -> UInt32? {
        waiting.firstIndex { $0.sequence == sequence }.map { waiting.remove(at: $0).serial }
    }

    /// Returns whether the publish was waiting.
    mutating func remove(serial: UInt32) -> Bool {
        waiting.firstIndex { $0.serial == serial }.map { waiting.remove(at: $0) } != nil
    }

    /// Sets the timer for the next outcome query, unless it is running or no publish waits.
    mutating func armTimer(token: UInt64, _ timers: inout TimerWheel, now: Instant) {
        guard !hasTimer, let oldest = oldestSerial else { return }
        hasTimer = true
        oldestAtTimer = oldest
        _ = timers.schedule(
            at: now + WorkerLimits.outcomeQueryAfter, token: token,
            kind: TimerKind.outboxOutcome.rawValue)
    }

    /// Returns true if the oldest publish has waited since the timer was set.
    mutating func timerFired() -> Bool {
        hasTimer = false
        return oldestSerial == oldestAtTimer
    }
}
