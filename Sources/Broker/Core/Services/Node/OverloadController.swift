import Base
import MQTT
import Policy

/// Tracks whether the node is short of memory or this loop is lagging, and decides on admission.
///
/// Owned by one worker. It keeps a copy of the node's limits and memory pressure, which `refresh`
/// renews once per turn, so that a publish reads no shared memory. `slowed` has at most one entry
/// per connection, and at most one timer for the memory check is set.
struct OverloadController: ~Copyable {
    /// The decision about a new client.
    enum Admission {
        /// The client now counts towards `limits.connections`.
        case admitted
        case shortOfMemory
        case loopLate
        case connectionLimit
    }

    /// Shared by all workers of the node.
    let nodeLoad: NodeLoad
    private(set) var limits: NodeLimits
    /// The pressure for tenants that do not cause it.
    private(set) var pressure = MemoryPressure.none
    /// Whether this worker has told the node that a tenant causes pressure.
    private var hasCause = false
    /// True while memory is short or the loop lags. Publishes are checked only then.
    private(set) var isShedding = false
    private let limitStore: NodeLimitStore
    private var limitsEpoch: UInt64
    /// The length from which a turn is too long, in nanoseconds.
    private var turnLengthMax: UInt64
    private let loopName: String
    /// The loop counts as lagging until this instant.
    private var lateUntil = Instant.zero
    /// Whether the start of a lag has been reported, and its end not yet.
    private var isLagReported = false
    /// Publishers that are paused for `PauseReasons.memoryPressure`.
    var slowed = DelayedList<SessionRef>(
        delay: WorkerLimits.overloadInterval, kind: .slowedPublishers)
    /// The cell of the session table at which the search for slow readers continues.
    private var nextCell = 0
    private var hasTimer = false
    /// On the loop that measures memory: whether any `TenantAccount.stopped` may be set.
    var hasStoppedTenants = false
    private var hasStoppedPublishes = false
    /// Set if the latest message that a queue refused had no space in its tenant's allowance.
    var tenantOverBudget: (tenant: TenantSlot, at: Instant)?

    init(_ options: WorkerOptions) {
        nodeLoad = options.load
        limitStore = options.limits
        limitsEpoch = options.limits.epoch
        limits = options.limits.current
        turnLengthMax = limits.loopLag.nanoseconds.magnitude
        loopName = "loop \(options.address.worker.rawValue)"
        nodeLoad.large.setLimit(limits.memory)
    }

    /// Renews the limits and the pressure. Returns true if a reported lag has ended.
    @inline(__always)
    mutating func refresh(now: Instant, _ timers: inout TimerWheel) -> Bool {
        let epoch = limitStore.epoch
        if epoch != limitsEpoch {
            limitsEpoch = epoch
            limits = limitStore.current
            turnLengthMax = limits.loopLag.nanoseconds.magnitude
            nodeLoad.large.setLimit(limits.memory)
        }
        let isShort = nodeLoad.isAnyTenantShort
        pressure = isShort ? commonPressure : .none
        let hasLagEnded = isLagReported && now >= lateUntil
        if hasLagEnded { isLagReported = false }
        isShedding = isShort || isLagReported
        if isShort { armTimer(&timers, now: now) }
        return hasLagEnded
    }

    @inline(never)
    private var commonPressure: MemoryPressure { nodeLoad.shares(limits).commonPressure }

    mutating func recordCause(_ exists: Bool, _ timers: inout TimerWheel, now: Instant) {
        if exists != hasCause { nodeLoad.countWorkersWithCause(exists ? 1 : -1) }
        hasCause = exists
        if exists { armTimer(&timers, now: now) }
    }

    /// Makes all loops check publishes, also if the memory is short only on another node.
    mutating func recordStoppedPublishes(_ exist: Bool) {
        if exist != hasStoppedPublishes { nodeLoad.countWorkersWithCause(exist ? 1 : -1) }
        hasStoppedPublishes = exist
    }

    // MARK: Loop lag

    var lagEndedEvent: NodeEvent { .overloadEnded(resource: loopName) }

    func isLate(at now: Instant) -> Bool { now < lateUntil }

    func isTooLong(turn nanoseconds: UInt64) -> Bool { nanoseconds >= turnLengthMax }

    /// Marks the loop as lagging. Returns the event to report if it was not lagging before.
    mutating func recordLateTurn(_ nanoseconds: UInt64, now: Instant) -> NodeEvent? {
        lateUntil = now + WorkerLimits.lateTime
        isShedding = true
        guard !isLagReported else { return nil }
        isLagReported = true
        return .overloadStarted(
            resource: loopName, value: Int(nanoseconds / 1_000_000),
            limit: Int(limits.loopLag.nanoseconds / 1_000_000))
    }

    // MARK: Measurements

    /// Takes the node's memory use in bytes. Returns an event if pressure has begun or ended.
    func recordMemoryUse(_ used: Int) -> NodeEvent? {
        let wasShort = nodeLoad.measured(used, limits) != .none
        guard wasShort != (nodeLoad.pressure != .none) else { return nil }
        return wasShort
            ? .overloadEnded(resource: "memory")
            : .overloadStarted(resource: "memory", value: used, limit: limits.memory)
    }

    /// Takes the free bytes of the data disk. Returns an event if the disk has filled or recovered.
    func recordFreeDisk(free: UInt64) -> NodeEvent? {
        let wasFull = nodeLoad.measuredDisk(free: free, limits)
        guard wasFull != nodeLoad.isOwnDiskFull else { return nil }
        return wasFull
            ? .overloadEnded(resource: "disk")
            : .overloadStarted(
                resource: "disk", value: Int(clamping: free), limit: limits.diskReserve)
    }

    // MARK: Clients

    /// `mayResume`: the client may have a persistent session. It is admitted under memory pressure,
    /// because only the client can empty its queue.
    func admit(mayResume: @autoclosure () -> Bool, now: Instant) -> Admission {
        if nodeLoad.pressure != .none, commonPressure != .none, !mayResume() {
            return .shortOfMemory
        }
        if isLate(at: now) { return .loopLate }
        return nodeLoad.acquireClientSlot(limits) ? .admitted : .connectionLimit
    }

    /// Returns the cells of the session table in rotation.
    mutating func nextCellToCheck(of cellCount: Int) -> Int {
        let cell = nextCell < cellCount ? nextCell : 0
        nextCell = cell + 1
        return cell
    }

    mutating func timerFired() { hasTimer = false }

    mutating func armTimer(_ timers: inout TimerWheel, now: Instant) {
        guard !hasTimer else { return }
        hasTimer = true
        _ = timers.schedule(
            at: now + WorkerLimits.overloadInterval, token: 0, kind: TimerKind.overload.rawValue)
    }

    /// A reason code does not say which quota was exceeded. For this long after a tenant was over
    /// its budget, refusals are attributed to that.
    private static var overBudgetLifetime: Duration { .seconds(1) }

    /// The cause of a publish that failed with `code` after it had passed the checks of its
    /// connection.
    func publishFailureCause(
        _ code: ReasonCode, of tenant: TenantSlot, _ allowance: BacklogAllowance, now: Instant
    ) -> EventCause {
        guard code == .quotaExceeded else {
            return DropReason.storeError.cause
        }
        guard !nodeLoad.isDiskFull else { return DropReason.diskFull.cause }
        if let last = tenantOverBudget, last.tenant == tenant,
            now - last.at < Self.overBudgetLifetime
        {
            return allowance.cause
        }
        return EventCause(
            "a queue, the QoS 2 outbox or a quota for retained messages is full",
            "SessionInboxSize", "SessionQueueBytes", "TotalRetainTopics",
            "TotalRetainMessageSpaceBytes")
    }
}
