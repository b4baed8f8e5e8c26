import Base
import KV

/// The sessions of one worker that are members of shared groups, and the timer that renews their
/// credit. Owned by the worker. At most one timer for that is set.
struct GroupMemberTable {
    typealias HeldPush = (body: [UInt8], attached: [UInt8]?)

    private var members = CellSet()
    private var hasTimer = false
    /// The timers that continue the pass after a change of ranges, and the periodic pass.
    private var continuations = [TimerID.none, .none]

    /// The cluster cannot have fenced this node before this time. It is the end of the lease: the
    /// silence that leads to a fence may begin before the last lease request.
    private(set) var unfencedUntil = Instant.distantFuture
    /// The pushes that wait for a lease, and their size for each membership.
    private var held: [HeldPush] = []
    private var heldBytes: [ObjectIdentifier: Int] = [:]
    /// Credit bounds the stored messages among them, and this bounds QoS 0.
    private static let heldBytesMax = 16 << 20

    var isEmpty: Bool { members.isEmpty }

    mutating func insert(_ member: SessionRef) { members.insert(member.index) }
    mutating func remove(_ member: SessionRef) { members.remove(member.index) }

    /// Keeps a push with keys until the node has a new lease. After a pause of this node, the keys
    /// may be at other members already. Returns false if too much is held.
    mutating func hold(_ push: HeldPush, for membership: GroupMembership) -> Bool {
        let bytes = heldBytes[ObjectIdentifier(membership)] ?? 0
        guard bytes < Self.heldBytesMax else { return false }
        heldBytes[ObjectIdentifier(membership)] =
            bytes + push.body.count + (push.attached?.count ?? 0)
        held.append(push)
        return true
    }

    /// Records a lease on `system`, and returns the pushes that have waited for it.
    mutating func record(_ lease: LeaseUpdate) -> [HeldPush] {
        unfencedUntil = lease.until
        heldBytes = [:]
        return exchange(&held, with: [])
    }

    func all(in sessions: borrowing LocalSessionTable) -> [SessionHandle] {
        var found: [SessionHandle] = []
        var next = 0
        while let cell = members.first(from: next) {
            if let session = sessions.session(at: cell) { found.append(session) }
            next = cell + 1
        }
        return found
    }

    /// Returns the members that this turn visits, from the cell `start` on. If more remain, sets a
    /// timer whose token is twice the next cell, plus one in the periodic pass.
    mutating func slice(
        from start: Int, isPeriodic: Bool, _ sessions: borrowing LocalSessionTable,
        _ timers: inout TimerWheel, now: Instant
    ) -> [SessionRef] {
        let pass = isPeriodic ? 1 : 0
        timers.cancel(continuations[pass])
        var (found, next): ([SessionRef], Int) = ([], start)
        while let cell = members.first(from: next) {
            guard found.count < WorkerLimits.delayedPerTurn else {
                continuations[pass] = timers.schedule(
                    at: now + WorkerLimits.sliceInterval, token: UInt64(2 * cell + pass),
                    kind: TimerKind.groupCreditSlice.rawValue)
                break
            }
            if let session = sessions.session(at: cell) { found.append(session.ref) }
            next = cell + 1
        }
        return found
    }

    mutating func armTimer(_ timers: inout TimerWheel, now: Instant) {
        guard !hasTimer else { return }
        hasTimer = true
        _ = timers.schedule(
            at: now + WorkerLimits.groupCreditInterval, token: 0,
            kind: TimerKind.groupCredit.rawValue)
    }

    /// Returns whether a periodic pass may begin, because the last one has ended.
    mutating func timerFired(_ timers: borrowing TimerWheel) -> Bool {
        hasTimer = false
        return timers.deadline(of: continuations[1]) == nil
    }
}
