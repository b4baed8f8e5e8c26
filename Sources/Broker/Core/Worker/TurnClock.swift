import Base
import KV

/// The time of the current turn. The shell supplies it, because Core reads no clock.
///
/// Owned by one worker. `readTime` is never earlier than `now`, and `messageTime` never goes back
/// within a turn.
struct TurnClock {
    private(set) var now: Instant
    private(set) var wallTime: WallTime
    /// The timestamp of messages that are published now, and the time at which expiry is checked.
    private(set) var messageTime: WallTime
    /// An instant by which all client input of this turn had been read. The route lease must still
    /// be valid at this instant.
    private(set) var readTime: Instant
    private var messageClock = MessageClock()
    private var isInTurn = false

    init(now: Instant, wallTime: WallTime) {
        self.now = now
        self.wallTime = wallTime
        messageTime = wallTime
        readTime = now
    }

    /// Sets the time, which may happen several times in one turn. Returns true if this call begins
    /// a turn.
    @inline(__always)
    mutating func advance(now: Instant, wallTime: WallTime) -> Bool {
        self.now = now
        self.wallTime = wallTime
        let time = messageClock.time(at: wallTime)
        messageTime = isInTurn ? max(messageTime, time) : time
        recordRead(at: now)
        defer { isInTurn = true }
        return !isInTurn
    }

    mutating func endTurn() { isInTurn = false }

    mutating func recordRead(at time: Instant) { readTime = max(readTime, time) }

    /// Aligns `messageTime` with the cluster's time, which a lease on the `system` range carries.
    mutating func synchronize(with lease: LeaseUpdate) {
        messageClock.hear(lease.time, since: lease.askedAt, at: now, wallTime)
    }
}
