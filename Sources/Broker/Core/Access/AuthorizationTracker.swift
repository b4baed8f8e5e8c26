import Base
import Policy

/// Tracks the checks that wait for the authorizer, and the scan that follows a change of rules.
///
/// ```
///  token of one check:  number of the PendingAuthorization << 16 | position of the action
/// ```
/// Owned by one worker. Numbers begin at 1, so a result for token 0 is always ignored. Bounded by
/// `WorkerLimits.pendingAuthorizationsMax`.
struct AuthorizationTracker {
    private var pending: [UInt64: PendingAuthorization] = [:]
    private var lastNumber: UInt64 = 0
    /// The version of the rules that the scan applies, or has applied.
    private var rulesEpoch: UInt64
    /// True while sessions from `nextCell` on still have the permissions of older rules.
    private(set) var isReauthorizing = false
    private var nextCell = 0
    var expiries = LoginExpiryTimers()

    init(rulesEpoch: UInt64) { self.rulesEpoch = rulesEpoch }

    // MARK: Checks

    /// Passes each action to `check`, which returns its verdict, or nil if that follows later under
    /// the token. An action fails if there is no room for it or if its verdict is too late.
    mutating func begin(
        _ authorization: PendingAuthorization, _ timers: inout TimerWheel, now: Instant,
        check: (AccessAction, _ token: UInt64) -> AccessVerdict?
    ) {
        guard pending.count < WorkerLimits.pendingAuthorizationsMax,
            authorization.actions.count <= WorkerLimits.accessChecksMax
        else { return authorization.failRemaining("too many authorization checks are pending") }
        lastNumber &+= 1
        for (position, action) in authorization.actions.enumerated() {
            authorization.verdicts[position] = check(action, lastNumber << 16 | UInt64(position))
            if authorization.verdicts[position] == nil { authorization.waiting += 1 }
        }
        guard authorization.waiting > 0 else { return }
        pending[lastNumber] = authorization
        authorization.timer = timers.schedule(
            at: now + WorkerLimits.authorizerTimeout, token: lastNumber,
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

    /// Restarts the scan if the rules have changed.
    @inline(__always)
    mutating func observe(rulesEpoch epoch: UInt64) {
        guard epoch != rulesEpoch else { return }
        rulesEpoch = epoch
        nextCell = 0
        isReauthorizing = true
    }

    /// Whether the scan has yet to reach a session.
    func isStale(_ index: Int32) -> Bool { isReauthorizing && Int(index) >= nextCell }

    /// Returns the index of the next session to check again, or nil at the end of the table.
    mutating func nextSession(in sessions: borrowing LocalSessionTable) -> Int32? {
        while nextCell < sessions.cellCount {
            nextCell += 1
            if sessions.session(at: nextCell - 1) != nil { return Int32(nextCell - 1) }
        }
        return nil
    }

    /// Ends this turn's part of the scan.
    mutating func pauseScan(cellCount: Int) { isReauthorizing = nextCell < cellCount }
}
