import Base

/// The sessions of one worker that are members of shared groups, and the timer that renews their
/// credit. Owned by the worker. At most one timer is set.
struct GroupMemberTable {
    private var members: Set<SessionRef> = []
    private var hasTimer = false

    var isEmpty: Bool { members.isEmpty }
    /// Sorted, because the order of a set differs between processes.
    var sorted: [SessionRef] { members.sorted { $0.index < $1.index } }

    mutating func insert(_ member: SessionRef) { members.insert(member) }
    mutating func remove(_ member: SessionRef) { members.remove(member) }

    mutating func armTimer(_ timers: inout TimerWheel, now: Instant) {
        guard !hasTimer else { return }
        hasTimer = true
        _ = timers.schedule(
            at: now + WorkerLimits.groupCreditInterval, token: 0,
            kind: TimerKind.groupCredit.rawValue)
    }

    mutating func timerFired() { hasTimer = false }
}
