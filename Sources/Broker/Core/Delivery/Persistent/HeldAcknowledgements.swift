import Base
import Inbox
import KV

/// The persistent sessions whose PUBACKs wait to share a log write with other commands. A session
/// is held separately for its own queue and for that of each shared group.
///
/// ```
///   first PUBACK        `gatherTime`                                      `holdTimeMax`
///   in a range ──collect──┼──sent with this worker's next command to that range──┼── sent alone
/// ```
/// When one range reaches `holdTimeMax`, the sessions of all ranges are released, so that they
/// share one sync. A crash loses the held PUBACKs, and their messages are delivered again with the
/// DUP flag, as QoS 1 allows.
///
/// Owned by one worker. The caller adds a session at most once until it is released. Bounded by
/// `sessionsPerRangeMax` for each inbox range. The timer is set whenever a session is held.
///
/// A group's leases end only with the commit, so a member's PUBACKs wait only while it has credit.
struct HeldAcknowledgements {
    /// How long a range collects PUBACKs, so that a busy session needs one command for many.
    static var gatherTime: Duration { .milliseconds(10) }
    static var holdTimeMax: Duration { .milliseconds(100) }
    /// Releasing more sessions at once could fill the range's queue of waiting commands.
    static var sessionsPerRangeMax: Int { 256 }
    /// The limits on the acknowledged messages of one session that are still in its queue.
    static var messagesMax: Int { 256 }
    static var bytesMax: Int { 256 << 10 }
    /// Those messages may also take at most this fraction of the queue's limits, so that a small
    /// queue does not overflow because of them.
    static var queueShareDivisor: Int { 256 }

    enum Reader {
        case session(SessionRef)
        case member(GroupMembership)
    }

    private struct Group {
        let since: Instant
        var sessions: [Reader] = []
    }

    /// By the number of the inbox range.
    private var groups: [UInt64: Group] = [:]
    private var isTimerSet = false

    /// False only if no session is held.
    var mayHoldSessions: Bool { isTimerSet }

    /// Whether so few messages have been acknowledged that they may stay in their queue for now.
    static func mayHold(_ finished: FinishedEntries, in limits: QueueLimits) -> Bool {
        func fits(_ amount: Int, _ most: Int, _ limit: UInt64) -> Bool {
            amount < most && (limit == 0 || UInt64(amount * queueShareDivisor) <= limit)
        }
        return fits(finished.messages, messagesMax, UInt64(limits.messagesMax))
            && fits(finished.bytes, bytesMax, limits.bytesMax)
    }

    /// Holds a session. Returns the range's sessions, including this one, if they are now too many.
    mutating func add(
        _ session: Reader, in range: RangeID, _ timers: inout TimerWheel, now: Instant
    ) -> [Reader] {
        if !isTimerSet { setTimer(at: now + Self.holdTimeMax, &timers) }
        groups[range.number, default: Group(since: now)].sessions.append(session)
        guard groups[range.number]?.sessions.count == Self.sessionsPerRangeMax else { return [] }
        return groups.removeValue(forKey: range.number)?.sessions ?? []
    }

    /// Returns the sessions that go with the commands that are about to be sent to a range.
    mutating func release(withCommandsTo range: RangeID, now: Instant) -> [Reader] {
        guard range.store == .inbox, let since = groups[range.number]?.since,
            since + Self.gatherTime <= now
        else { return [] }
        return groups.removeValue(forKey: range.number)?.sessions ?? []
    }

    /// Returns all sessions if one has waited for `holdTimeMax`.
    mutating func timerFired(_ timers: inout TimerWheel, now: Instant) -> [Reader] {
        isTimerSet = false
        guard let oldest = groups.values.lazy.map(\.since).min() else { return [] }
        guard oldest + Self.holdTimeMax <= now else {
            setTimer(at: oldest + Self.holdTimeMax, &timers)
            return []
        }
        defer { groups.removeAll(keepingCapacity: true) }
        // The order of a dictionary differs between runs, and simulations must repeat exactly.
        return groups.sorted { $0.key < $1.key }.flatMap(\.value.sessions)
    }

    private mutating func setTimer(at deadline: Instant, _ timers: inout TimerWheel) {
        isTimerSet = true
        _ = timers.schedule(at: deadline, token: 0, kind: TimerKind.heldAcknowledgements.rawValue)
    }
}
