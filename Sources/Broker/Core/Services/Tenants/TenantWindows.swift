import Base
import Policy

/// Work that counts against its tenant's window until it is passed to `TenantWindows.release`.
struct WindowCharge {
    fileprivate var tenant: Int32 = 0
    fileprivate var amount: Int32 = 0
    fileprivate var period: UInt32 = 0

    static var none: WindowCharge { WindowCharge() }
}

/// Limits the work of one kind that each tenant has in progress, and holds the work that waits.
/// Ranges serve requests in order of arrival, so this bounds how long one tenant delays another.
///
/// A window that stays full for `blockedMax` forgets its charges. They may wait
/// for a range that is unavailable, which must not block the tenant's work on other ranges.
///
/// Owned by one worker. Holds one account per tenant; the owner bounds the waiters.
struct TenantWindows<Waiter> {
    /// The window of one tenant.
    private struct Account {
        /// The sum of the unreleased charges of this `period`.
        var used = 0
        var period: UInt32 = 0
        /// When the window opens at the latest. Valid while the tenant has waiters.
        var opensAt = Instant.zero
    }

    private let limit: Int
    private let blockedMax: Duration
    /// Indexed by tenant slot.
    private var accounts: [Account] = []
    private var waiters = TenantRotation<Waiter>()

    init(limit: Int, blockedMax: Duration = WorkerLimits.windowBlockedMax) {
        self.limit = limit
        self.blockedMax = blockedMax
    }

    var hasWaiters: Bool { !waiters.isEmpty }
    var waiterCount: Int { waiters.count }

    /// Whether the tenant may start more work without overtaking a waiter.
    func isOpen(_ tenant: TenantSlot) -> Bool { hasRoom(tenant) && !waiters.contains(tenant) }

    /// Whether the tenant may start more work. That work may exceed the limit.
    func hasRoom(_ tenant: TenantSlot) -> Bool {
        Int(tenant.index) >= accounts.count || accounts[Int(tenant.index)].used < limit
    }

    mutating func charge(_ amount: Int, to tenant: TenantSlot) -> WindowCharge {
        let index = account(of: tenant)
        let amount = Int32(clamping: amount)
        accounts[index].used &+= Int(amount)
        return WindowCharge(tenant: tenant.index, amount: amount, period: accounts[index].period)
    }

    /// Releases a charge and sets it to `none`.
    mutating func release(_ charge: inout WindowCharge) {
        let index = Int(charge.tenant)
        if charge.amount > 0, accounts[index].period == charge.period {
            accounts[index].used &-= Int(charge.amount)
        }
        charge = .none
    }

    mutating func wait(_ waiter: Waiter, of tenant: TenantSlot, now: Instant) {
        let index = account(of: tenant)
        if !waiters.contains(tenant) {
            accounts[index].opensAt = now + blockedMax
        }
        waiters.append(waiter, for: tenant)
    }

    /// Removes and returns a waiter whose tenant has room, taking the tenants in rotation.
    mutating func next(now: Instant) -> Waiter? {
        guard hasWaiters else { return nil }
        let next = waiters.next { [accounts, limit] tenant in
            let account = accounts[Int(tenant.index)]
            return account.used < limit || account.opensAt <= now
        }
        guard let next else { return nil }
        let index = Int(next.tenant.index)
        if accounts[index].used >= limit {
            accounts[index].used = 0
            accounts[index].period &+= 1
            CoverageMark.tenantWindowExpired.reach()
        }
        accounts[index].opensAt = now + blockedMax
        return next.element
    }

    /// The time at which `next` has a waiter, unless a charge is released earlier.
    @inline(__always)
    func nextDeadline(now: Instant) -> Instant {
        waiters.isEmpty ? .distantFuture : earliestOpening(now: now)
    }

    private func earliestOpening(now: Instant) -> Instant {
        var earliest = Instant.distantFuture
        waiters.forEachTenant { tenant in
            earliest = min(earliest, hasRoom(tenant) ? now : accounts[Int(tenant.index)].opensAt)
        }
        return earliest
    }

    private mutating func account(of tenant: TenantSlot) -> Int {
        let index = Int(tenant.index)
        while accounts.count <= index { accounts.append(Account()) }
        return index
    }

    /// A copy of all waiters, for self-checks.
    var allWaiters: [Waiter] { waiters.all }

    func findLeftovers(of work: String, _ findings: inout Findings) {
        findings.expectNone(waiters.count, "waiters for \(work)")
        findings.expectNone(accounts.count { $0.used != 0 }, "tenants with charges for \(work)")
    }
}
