import Base
import Policy

/// Tracks the checks that wait for the authorizer, and the scan that follows a change of rules.
///
/// ```
///  token of one check:  number of the PendingAuthorization << 16 | position of the action
/// ```
/// Owned by one worker. Numbers begin at 1, so a result for token 0 is always ignored. Bounded by
/// `WorkerLimits.pendingAuthorizationsMax`.
struct AuthorizationTracker: ~Copyable {
    /// How many cells, times names, the search of `NameTags` covers in the time that it takes to
    /// read one session.
    private static let searchStep = 512
    /// With more names, reading each session is cheaper than that search.
    private static let searchedNamesMax = 128

    private var pending: [UInt64: PendingAuthorization] = [:]
    private var lastNumber: UInt64 = 0
    /// The version of the rules that the scan applies, or has applied.
    private(set) var rulesEpoch: UInt64
    /// True while the scan has cells left: `nextCell..<passEnd`, and after those `0..<wrapEnd`.
    private(set) var isReauthorizing = false
    private var nextCell = 0
    private var passEnd = Int.max
    private var wrapEnd = 0
    /// The sessions that have loaded the current rules ahead of the scan. At most one per cell.
    private var refreshed = CellSet()
    private var tenants = RestrictedSet<TenantSlot>()
    private var names = RestrictedSet<RestrictedName>() {
        didSet { searchedNames = names.members(atMost: Self.searchedNamesMax) }
    }
    /// Nil if the scan must read each session.
    private var searchedNames: [RestrictedName]? = []
    var expiries = LoginExpiryTimers()
    var requests = AccessRequestTable()
    var ruleBudget = RuleBudget()
    /// Read again with the rules, because asking the node takes a lock.
    var deniedPublish = DeniedPublish.auto

    init(rulesEpoch: UInt64) { self.rulesEpoch = rulesEpoch }

    // MARK: Checks

    /// Passes each action to `check`, which returns its verdict, or nil if that follows later under
    /// the token. An action fails if there is no room for it or if its verdict is too late.
    mutating func begin(
        _ authorization: PendingAuthorization, _ timers: inout TimerWheel, deadline: Instant,
        check: (AccessAction, _ token: UInt64) -> AccessVerdict?
    ) {
        guard pending.count < WorkerLimits.pendingAuthorizationsMax,
            authorization.actions.count <= WorkerLimits.accessChecksMax
        else { return authorization.failRemaining(AccessVerdict.overloadReason) }
        lastNumber &+= 1
        for (position, action) in authorization.actions.enumerated() {
            authorization.verdicts[position] = check(action, lastNumber << 16 | UInt64(position))
            if authorization.verdicts[position] == nil { authorization.waiting += 1 }
        }
        guard authorization.waiting > 0 else { return }
        pending[lastNumber] = authorization
        authorization.timer = timers.schedule(
            at: deadline, token: lastNumber,
            kind: TimerKind.access.rawValue)
    }

    /// Records a verdict, and returns the authorization if that was its last one. A verdict without
    /// a pending check is ignored.
    mutating func complete(
        token: UInt64, _ verdict: AccessVerdict, _ timers: inout TimerWheel
    ) -> PendingAuthorization? {
        let position = Int(token & 0xFFFF)
        guard let authorization = pending[token >> 16], position < authorization.verdicts.count,
            authorization.verdicts[position] == nil
        else { return nil }
        authorization.verdicts[position] = verdict
        authorization.waiting -= 1
        guard authorization.waiting == 0 else { return nil }
        timers.cancel(authorization.timer)
        return pending.removeValue(forKey: token >> 16)
    }

    /// Fails the actions that have no verdict yet, and returns their authorization.
    mutating func timeOut(_ number: UInt64) -> PendingAuthorization? {
        let authorization = pending.removeValue(forKey: number)
        authorization?.failRemaining("the authoriser did not respond in time")
        return authorization
    }

    // MARK: Changed rules

    /// Marks the sessions with these tenants and names as stale; nil stands for all. A running scan
    /// continues where it is and then wraps around, so that frequent changes cannot keep it from a
    /// session.
    mutating func observe(
        rulesEpoch epoch: UInt64, for changed: [TenantSlot]?, named: [RestrictedName]?
    ) {
        rulesEpoch = epoch
        if changed?.isEmpty == true { return }
        tenants.add(changed)
        names.add(named)
        if !isReauthorizing { nextCell = 0 }
        (passEnd, wrapEnd) = (.max, nextCell)
        refreshed = CellSet()
        isReauthorizing = true
    }

    /// Whether a session may still have the permissions of older rules.
    func isStale(_ session: SessionHandle) -> Bool {
        let cell = Int(session.index)
        return isReauthorizing && (cell >= nextCell && cell < passEnd || cell < wrapEnd)
            && concerns(session) && !refreshed.contains(session.index)
    }

    /// Whether a change may have taken access away from the session.
    func concerns(_ session: SessionHandle) -> Bool {
        tenants.contains(session.pointee.tenant) && (names.isAll || names.hasName(of: session))
    }

    /// Records that a session has loaded the current rules before the scan has reached it.
    mutating func markRefreshed(_ index: Int32) { refreshed.insert(index) }

    /// Returns the next cell to check, or nil at the end of the scan. It passes over a bounded
    /// number of cells whose sessions have none of the names.
    mutating func takeCell(cellCount: Int, _ tags: NameTags) -> Int? {
        guard hasCellsLeft(cellCount: cellCount) else { return nil }
        if let searchedNames {
            let step = Self.searchStep / max(searchedNames.count, 1)
            let last = min(nextCell + step, passEnd, cellCount) - 1
            nextCell = tags.firstCell(in: nextCell..<last, withAnyOf: searchedNames) ?? last
        }
        nextCell += 1
        return nextCell - 1
    }

    /// Ends this turn's part of the scan.
    mutating func pauseScan(cellCount: Int) {
        isReauthorizing = hasCellsLeft(cellCount: cellCount)
        if !isReauthorizing { (refreshed, tenants, names) = (CellSet(), .init(), .init()) }
    }

    /// Whether `nextCell` must be visited. Wraps around at the end of the table.
    private mutating func hasCellsLeft(cellCount: Int) -> Bool {
        if nextCell >= cellCount, wrapEnd > 0 {
            (nextCell, passEnd, wrapEnd) = (0, wrapEnd, 0)
            tenants.beginRound()
            names.beginRound()
        }
        return nextCell < min(passEnd, cellCount)
    }
}
