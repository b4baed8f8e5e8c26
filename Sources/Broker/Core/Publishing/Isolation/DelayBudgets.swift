import Base
import Policy

/// How long each subscriber has kept messages from other subscribers, and which are isolated.
///
/// ```
///   no entry --charge--> charged --budget used up--> isolated --`isolationSpan`--> spent
///       ^                   |                            ^----------charge-----------|
///       '---------------- `window` ----------------------------------------------------'
/// ```
/// Every worker of the cluster has a copy, so a budget outlasts reconnects and changes of node. The
/// worker that charges tells the others, and they keep the higher value. Bounded by
/// `IsolationLimits.budgetsPerTenant`.
struct DelayBudgets: ~Copyable {
    /// What the other workers learn about one subscriber.
    struct Balance: Equatable {
        var used: Duration
        var isIsolated: Bool
        /// The time until the isolation ends, or else until the subscriber gets a new budget.
        var remaining: Duration
    }

    private struct Entry {
        var used = Duration.zero
        /// Nil until the budget is spent.
        var isolatedUntil: Instant?
        var expiresAt: Instant
        var chargedAt: Instant?

        mutating func isolate(until end: Instant, now: Instant) {
            if isolatedUntil == nil { expiresAt = now + IsolationLimits.window }
            isolatedUntil = max(isolatedUntil ?? end, end)
        }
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
            let end = entry.isolatedUntil, now < end
        else { return nil }
        return end - now
    }

    /// Whether a subscriber of the tenant may have spent its budget.
    func hasSpent(in tenant: TenantSlot, now: Instant) -> Bool {
        guard let end = accounts[tenant]?.isolatedUntil, end > .zero else { return false }
        return now < end + IsolationLimits.window
    }

    func isSpent(_ key: SubscriberKey, now: Instant) -> Bool {
        guard let entry = accounts[key.tenant]?.entries[key.hash] else { return false }
        return entry.isolatedUntil != nil && now < entry.expiresAt
    }

    /// Charges one review interval, or less if another publisher's worker has just charged the
    /// subscriber. Returns the balance if the other workers must learn it: at each full second, and
    /// when the isolation begins.
    mutating func charge(_ key: SubscriberKey, budget: Duration, now: Instant) -> Balance? {
        guard var entry = entry(key, now: now) else {
            return Balance(used: budget, isIsolated: true, remaining: .zero)
        }
        guard entry.isolatedUntil ?? .zero <= now else { return nil }
        let secondsBefore = entry.used.components.seconds
        let interval = IsolationLimits.reviewInterval
        entry.used += entry.chargedAt.map { min(now - $0, interval) } ?? interval
        entry.chargedAt = now
        defer { store(entry, key) }
        guard entry.used >= budget || entry.isolatedUntil != nil else {
            guard entry.used.components.seconds > secondsBefore else { return nil }
            return Balance(used: entry.used, isIsolated: false, remaining: entry.expiresAt - now)
        }
        // A tenant's isolations end together, so that one probe renews them all.
        let common = accounts[key.tenant]?.isolatedUntil ?? .zero
        let end = common > now + interval ? common : now + IsolationLimits.isolationSpan
        entry.isolate(until: end, now: now)
        return Balance(used: entry.used, isIsolated: true, remaining: end - now)
    }

    /// Takes the balance that another worker has reported.
    mutating func merge(_ balance: Balance, of key: SubscriberKey, now: Instant) {
        guard balance.remaining > .zero, var entry = entry(key, now: now),
            balance.isIsolated || entry.isolatedUntil == nil && balance.used > entry.used
        else { return }
        entry.used = max(entry.used, balance.used)
        if balance.isIsolated {
            entry.isolate(
                until: now + min(balance.remaining, IsolationLimits.isolationSpan), now: now)
        } else {
            entry.expiresAt = now + min(balance.remaining, IsolationLimits.window)
        }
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
        guard let end = entry.isolatedUntil else { return }
        let until = max(end, accounts[key.tenant]?.isolatedUntil ?? .zero)
        accounts[key.tenant]?.isolatedUntil = until
        isolatedUntil = max(isolatedUntil, until)
    }
}
