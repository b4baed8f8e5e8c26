import Base
import Inbox
import KV

/// The publishers of one worker that may still have messages in the queue of one shared group.
///
/// Their later messages must also go through that queue, because an assigned message would overtake
/// the queued ones. Publishers are collected in rounds. A round is dropped once the queue has
/// delivered everything that it held after the round's last insert.
///
/// ```
///   current ──beginQuery──> closed ──response, no insert pending──> has target
///   has target ──response: target delivered──> dropped
/// ```
/// Publishers are stored in a bitmap indexed by their hash. A collision only sends a publisher's
/// messages through the queue unnecessarily. In an ordered group, those would overtake the ones in
/// its member's own queue, so the whole hashes are kept too.
final class GroupDiversion {
    /// The publishers whose messages were stored between two queries.
    final class Round {
        fileprivate var publishers = [UInt64](repeating: 0, count: 16)
        /// The number of inserts that have had no response yet.
        var openInserts = 0
        /// The queue's newest sequence after the last of those inserts completed.
        fileprivate var target: UInt64?
        fileprivate var exactPublishers: Set<UInt64>?

        fileprivate func contains(_ publisher: UInt64) -> Bool {
            publishers[Int(publisher >> 6 & 15)] & 1 << (publisher & 63) != 0
                && exactPublishers?.contains(publisher) != false
        }
    }

    let key: UInt64
    let name: SessionName
    var timer = TimerID.none
    var pause: DiversionPause
    private(set) var isQueryInFlight = false
    /// The time between a response and the next query. It doubles after each query that ends no
    /// round, unless publishers are paused.
    private(set) var interval: Duration
    /// Whether the group had a member to which messages could be assigned when the diversion
    /// began.
    private let isUrgent: Bool
    private var current: Round?
    private var closed: Round?
    private var closedAt = Instant.zero
    /// Whether `closed` had no pending insert when the current query was sent.
    private var isSettled = false

    init(key: UInt64, name: SessionName, hasDirectMember: Bool, now: Instant) {
        self.key = key
        pause = DiversionPause(now: now)
        self.name = name
        isUrgent = hasDirectMember
        interval = isUrgent ? WorkerLimits.progressInterval : WorkerLimits.diversionIntervalIdle
    }

    /// Called for each further message. Returns whether the interval has become shorter. If no
    /// member could be assigned messages, ending a round is not urgent.
    func shortenInterval(hasDirectMember: Bool) -> Bool {
        let longest =
            hasDirectMember ? WorkerLimits.progressIntervalMax : WorkerLimits.diversionIntervalIdle
        guard interval > longest else { return false }
        interval = longest
        return true
    }

    var isEmpty: Bool { current == nil && closed == nil }

    func contains(_ publisher: UInt64) -> Bool {
        current?.contains(publisher) == true || closed?.contains(publisher) == true
    }

    /// Records that a message of `publisher` goes into the queue. The caller must count the insert
    /// in the returned round.
    func add(_ publisher: UInt64) -> Round {
        if current == nil { current = Round() }
        let round = current.unsafelyUnwrapped
        round.publishers[Int(publisher >> 6 & 15)] |= 1 << (publisher & 63)
        if InboxKeys.isOrderedGroup(name.clientID) {
            if round.exactPublishers == nil { round.exactPublishers = [] }
            round.exactPublishers?.insert(publisher)
        }
        return round
    }

    func beginQuery(now: Instant) {
        if closed == nil { (closed, current, closedAt) = (current, nil, now) }
        isSettled = closed?.openInserts == 0
        isQueryInFlight = true
    }

    /// Handles the query's response (nil if it failed).
    func endQuery(_ progress: QueueProgress?, now: Instant) {
        isQueryInFlight = false
        if endRound(progress) {
            pause.recordRound(since: closedAt, now: now)
            if isUrgent { interval = WorkerLimits.progressInterval }
        } else if !pause.isActive(at: now) {
            interval = min(interval * 2, WorkerLimits.diversionIntervalMax)
        }
    }

    /// Drops the closed round if the queue has delivered its messages. Returns whether it did.
    private func endRound(_ progress: QueueProgress?) -> Bool {
        guard let progress, let round = closed, isSettled else { return false }
        let target = round.target ?? progress.newestSequence
        round.target = target
        if progress.oldestSequence > target { closed = nil }
        return closed == nil
    }
}
