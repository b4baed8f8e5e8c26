import Base
import Policy

/// How long each subscriber has kept messages from other subscribers, and which are isolated.
///
/// ```
///   no entry --charge--> charged --budget used up--> isolated
///       ^-------- `window` after the first charge, or after the isolation began --'
/// ```
/// Every worker of the cluster has a copy, so a budget outlasts reconnects and changes of node. The
/// worker that charges tells the others, and they keep the higher value. Bounded by
/// `IsolationLimits.budgetsPerTenant`.
struct DelayBudgets: ~Copyable {
    /// What the other workers learn about one subscriber.
    struct Balance: Equatable {
        var used: Duration
        var isIsolated: Bool
        /// The time until the subscriber gets a new budget.
        var remaining: Duration
    }

    private struct Entry {
        var used = Duration.zero
        var isIsolated = false
        var expiresAt: Instant
        var chargedAt: Instant?
    }

    private struct Account {
        var entries: [UInt64: Entry] = [:]
        /// No subscriber of the tenant is isolated after this instant.
        var isolatedUntil = Instant.zero
        var nextPurge = Instant.zero
    }

    private var accounts: [TenantSlot: Account] = [:]
    private var isolatedUntil = Instant.zero

    /// A quick test that spares most messages the lookup of each receiver.
    @inline(__always)
    func hasIsolated(in tenant: TenantSlot, now: Instant) -> Bool {
        now < isolatedUntil && now < accounts[tenant]?.isolatedUntil ?? .zero
    }

    /// The time for which the subscriber stays isolated, or nil if it is not.
    func isolation(of key: SubscriberKey, now: Instant) -> Duration? {
        guard now < isolatedUntil, let entry = accounts[key.tenant]?.entries[key.hash],
            entry.isIsolated, now < entry.expiresAt
        else { return nil }
        return entry.expiresAt - now
    }

    /// Charges one review interval, or less if another publisher's worker has just charged the
    /// subscriber. Returns the balance if the other workers must learn it: at each full second, and
    /// when the isolation begins.
    mutating func charge(_ key: SubscriberKey, budget: Duration, now: Instant) -> Balance? {
        guard var entry = entry(key, now: now) else {
            return Balance(used: budget, isIsolated: true, remaining: .zero)
        }
        guard !entry.isIsolated else { return nil }
        let secondsBefore = entry.used.components.seconds
        let interval = IsolationLimits.reviewInterval
        entry.used += entry.chargedAt.map { min(now - $0, interval) } ?? interval
        entry.chargedAt = now
        if entry.used >= budget {
            (entry.isIsolated, entry.expiresAt) = (true, now + IsolationLimits.window)
        }
        store(entry, key)
        guard entry.isIsolated || entry.used.components.seconds > secondsBefore else { return nil }
        return Balance(
            used: entry.used, isIsolated: entry.isIsolated, remaining: entry.expiresAt - now)
    }

    /// Takes the balance that another worker has reported.
    mutating func merge(_ balance: Balance, of key: SubscriberKey, now: Instant) {
        guard balance.remaining > .zero, var entry = entry(key, now: now), !entry.isIsolated,
            balance.isIsolated || balance.used > entry.used
        else { return }
        entry.used = max(entry.used, balance.used)
        entry.isIsolated = balance.isIsolated
        entry.expiresAt = now + min(balance.remaining, IsolationLimits.window)
        store(entry, key)
    }

    /// Gives all subscribers of a tenant a new budget.
    mutating func reset(_ tenant: TenantSlot) { accounts[tenant] = nil }

    /// Returns the subscriber's current entry or a new one, or nil if the table has no room.
    private mutating func entry(_ key: SubscriberKey, now: Instant) -> Entry? {
        if let known = accounts[key.tenant]?.entries[key.hash], now < known.expiresAt {
            return known
        }
        if var account = accounts[key.tenant], account.nextPurge <= now {
            account.entries = account.entries.filter { now < $0.value.expiresAt }
            account.nextPurge = now + IsolationLimits.planMemory
            accounts[key.tenant] = account
        }
        let count = accounts[key.tenant]?.entries.count ?? 0
        guard count < IsolationLimits.budgetsPerTenant else { return nil }
        return Entry(expiresAt: now + IsolationLimits.window)
    }

    private mutating func store(_ entry: Entry, _ key: SubscriberKey) {
        accounts[key.tenant, default: Account()].entries[key.hash] = entry
        guard entry.isIsolated else { return }
        let until = max(entry.expiresAt, accounts[key.tenant]?.isolatedUntil ?? .zero)
        accounts[key.tenant]?.isolatedUntil = until
        isolatedUntil = max(isolatedUntil, until)
    }
}
