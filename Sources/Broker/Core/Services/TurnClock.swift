import Base
import KV

/// The times of the current turn: see `NodeClock`. The shell supplies the boot clock and the wall
/// clock, because Core reads no clock.
///
/// Owned by one worker. `readTime` is never earlier than `now`, and `messageTime` never goes back
/// within a turn.
struct TurnClock {
    /// Message time stands for wall time while they differ by no more milliseconds than this.
    static var offsetMin: UInt64 { 100 }

    private(set) var now: Instant
    private(set) var wallTime: WallTime
    private(set) var steadyTime: WallTime
    /// The timestamp of messages that are published now, and the time at which expiry is checked.
    private(set) var messageTime: WallTime
    /// The milliseconds from `messageTime` to the wall time of the cluster.
    private(set) var wallOffset: Int64 = 0
    /// An instant by which all input and mail of this turn had been read. A lease must still be
    /// valid at this instant.
    private(set) var readTime: Instant
    private var messageClock: MessageClock
    private var isInTurn = false
    private var origin: Int64
    /// Whether `origin` may still change: see `NodeClock.lateDowntime`.
    private var isDowntimeOpen: Bool
    /// The lead of `wallTime` over `steadyTime` from which `wallOffset` was computed.
    private var wallLead: Int64 = 0
    let node: NodeClock

    init(now: Instant, wallTime: WallTime, _ node: NodeClock) {
        self.now = now
        readTime = now
        self.wallTime = wallTime
        self.node = node
        isDowntimeOpen = node.lateDowntime == nil
        origin = node.origin
        steadyTime = NodeClock.time(at: now, origin: origin)
        messageClock = MessageClock(lead: node.messageLead)
        messageTime = messageClock.time(at: steadyTime)
        reviewWallOffset()
    }

    /// Sets the time, which may happen several times in one turn. Returns true if this call begins
    /// a turn.
    @inline(__always)
    mutating func advance(now: Instant, wallTime: WallTime) -> Bool {
        if isInTurn, now == self.now { return false }
        self.now = now
        self.wallTime = wallTime
        if isDowntimeOpen { followOrigin() }
        steadyTime = NodeClock.time(at: now, origin: origin)
        let lead = Int64(truncatingIfNeeded: wallTime.milliseconds &- steadyTime.milliseconds)
        if (lead &- wallLead).magnitude > Self.offsetMin { reviewWallOffset() }
        let time = messageClock.time(at: steadyTime)
        messageTime = isInTurn ? max(messageTime, time) : time
        recordRead(at: now)
        defer { isInTurn = true }
        return !isInTurn
    }

    /// Call it before anything new is stored. No more downtime is counted afterwards.
    mutating func settleDowntime() {
        guard isDowntimeOpen else { return }
        node.settle(lateDowntime: 0)
        followOrigin()
        steadyTime = NodeClock.time(at: now, origin: origin)
        messageTime = max(messageTime, messageClock.time(at: steadyTime))
        reviewWallOffset()
    }

    @inline(never)
    private mutating func followOrigin() {
        isDowntimeOpen = node.lateDowntime == nil
        origin = node.origin
    }

    mutating func endTurn() { isInTurn = false }

    mutating func recordRead(at time: Instant) { readTime = max(readTime, time) }

    /// Aligns `messageTime` with the cluster's time, which a lease on the `system` range carries.
    mutating func synchronize(with lease: LeaseUpdate) {
        messageClock.hear(lease.time, since: lease.askedAt, at: now, steadyTime)
        node.synchronize(lead: messageClock.lead, confirmed: lease.time)
        reviewWallOffset()
    }

    /// Converts a range's time to milliseconds of wall time. Zero and "never" become 0.
    func shown(_ time: WallTime) -> UInt64 {
        guard time != .zero, time != .distantFuture else { return 0 }
        let shift = wallOffset + (node.isSynchronized ? 0 : node.messageLead)
        return time.shifted(byMilliseconds: shift).milliseconds
    }

    @inline(never)
    private mutating func reviewWallOffset() {
        wallLead = wallTime.lead(over: steadyTime)
        let offset = node.plausible(wallTime, at: now).lead(over: steadyTime) - messageClock.lead
        // A steady offset keeps the times of successive messages in order.
        guard (offset - wallOffset).magnitude > Self.offsetMin else { return }
        wallOffset = offset.magnitude > Self.offsetMin ? offset : 0
    }
}
