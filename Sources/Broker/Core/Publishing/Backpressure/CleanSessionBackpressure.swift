import Base
import Dist
import Policy

/// The acknowledgements that the clean sessions of one worker delay, because their queues are
/// nearly full.
///
/// ```
///   delay (each full receiver) -> takeCurrent, seal (after the last receiver)
///      -> recordDequeued or endDelays (each of those receivers) -> takeDue
/// ```
/// Owned by one worker, and empty while all subscribers keep up. A session has an entry exactly
/// while it has the flag `delaysPublishers`. Bounded by the queues' headroom
/// (`InboxLimits.headroomMessages`), because every delayed acknowledgement belongs to a queued
/// message.
struct CleanSessionBackpressure {
    /// The acknowledgement of the message that is being delivered, once a session has delayed it.
    private var current: DelayedAcknowledgement?
    /// Acknowledgements that no queue delays any longer.
    private var due: [DelayedAcknowledgement] = []
    private var sessions: [SessionRef: CleanSessionDelays] = [:]
    /// Slow consumers to disconnect at the end of the turn.
    private var overflowed: [(session: SessionRef, cause: EventCause)] = []

    // MARK: The message that is being delivered

    /// Delays the acknowledgement of the message that has just entered the session's queue. Returns
    /// true if the session delayed none before; the caller must then call `isOverdue`.
    mutating func delay(for session: SessionHandle, deadline: Instant) -> Bool {
        let delays = sessions[session.ref] ?? CleanSessionDelays()
        let acknowledgement = current ?? DelayedAcknowledgement()
        current = acknowledgement
        delays.add(
            acknowledgement, backlog: session.pointee.windows.queue.count, deadline: deadline)
        guard delays.timer == .none else { return false }
        sessions[session.ref] = delays
        session.pointee.flags.insert(.delaysPublishers)
        return true
    }

    /// Takes the acknowledgement that the last delivery delayed, if any. The caller must then call
    /// `seal`.
    @inline(__always)
    mutating func takeCurrent() -> DelayedAcknowledgement? {
        guard let acknowledgement = current else { return nil }
        current = nil
        return acknowledgement
    }

    /// Lets a message that is delivered in slices keep one acknowledgement across them.
    mutating func swapCurrent(with other: inout DelayedAcknowledgement?) { swap(&current, &other) }

    /// Called when the message has reached all of its receivers on this worker. `end` identifies
    /// what to notify when the delay ends.
    mutating func seal(_ acknowledgement: DelayedAcknowledgement, _ end: FanOutEnd) {
        if acknowledgement.seal(end) { due.append(acknowledgement) }
    }

    // MARK: Progress of a session

    /// Records that `count` messages have left the queue of a session that delays publishers.
    mutating func recordDequeued(
        _ count: Int, _ session: SessionHandle, _ timers: inout TimerWheel
    ) {
        guard let delays = sessions[session.ref] else { return }
        delays.recordConsumed(count) { release($0) }
        if delays.deadline == nil || session.pointee.windows.queue.isEmpty {
            endDelays(session, &timers)
        }
    }

    /// Releases every acknowledgement that the session delays, because it has caught up or is
    /// closing.
    mutating func endDelays(_ session: SessionHandle, _ timers: inout TimerWheel) {
        guard session.pointee.flags.contains(.delaysPublishers) else { return }
        session.pointee.flags.remove(.delaysPublishers)
        guard let delays = sessions.removeValue(forKey: session.ref) else { return }
        timers.cancel(delays.timer)
        delays.releaseAll { release($0) }
    }

    /// Whether the session's oldest delay has reached its deadline. If not, sets the timer for the
    /// next check. No deadline passes before `notBefore`.
    func isOverdue(
        _ session: SessionHandle, now: Instant, notBefore: Instant, _ timers: inout TimerWheel
    ) -> Bool {
        guard let delays = sessions[session.ref], let deadline = delays.deadline else {
            return false
        }
        let due = max(deadline, notBefore)
        guard now < due else { return true }
        delays.timer = timers.schedule(
            at: due, token: session.token, kind: TimerKind.cleanDelays.rawValue)
        return false
    }

    /// The sessions that delay publishers and subscribe to one of these filters, in a fixed order.
    func delayingSessions(
        with tokens: [UInt64], _ filters: borrowing FilterTable,
        _ table: borrowing LocalSessionTable
    ) -> [SessionRef] {
        var found: Set<SessionRef> = []
        for token in tokens.map({ FilterToken($0) }) {
            let subscribers = filters.subscribers(token)
            if subscribers.count > sessions.count {
                for ref in sessions.keys
                where filters.subscriber(session: ref.index, slot: token.slot) != nil {
                    found.insert(ref)
                }
                continue
            }
            for subscriber in subscribers where sessions[table[subscriber.session].ref] != nil {
                found.insert(table[subscriber.session].ref)
            }
        }
        return found.sorted { $0.index < $1.index }
    }

    private mutating func release(_ acknowledgement: DelayedAcknowledgement) {
        if acknowledgement.release() { due.append(acknowledgement) }
    }

    // MARK: End of the turn

    var hasDue: Bool { !due.isEmpty }

    mutating func takeDue() -> [DelayedAcknowledgement] {
        defer { due = [] }
        return due
    }

    /// The session cannot be disconnected at once, because the fan-out iterates over its filter's
    /// subscribers.
    mutating func disconnectLater(_ session: SessionRef, because cause: EventCause) {
        if overflowed.last?.session != session { overflowed.append((session, cause)) }
    }

    var hasOverflowed: Bool { !overflowed.isEmpty }

    mutating func takeOverflowed() -> [(session: SessionRef, cause: EventCause)] {
        defer { overflowed = [] }
        return overflowed
    }
}
