import Base
import Policy

/// Counts the disconnects of clients, and limits how fast they are banned.
///
/// Owned by a node's first worker. Each tenant has two generations of counts. When the newer one is
/// full, the older one is dropped. A client that flaps keeps moving to the newer one, and a tenant
/// with many client IDs displaces only its own counts.
package struct FlapCounter {
    /// A generation holds the tenant's equal share of `sharedEntries`, within these bounds.
    package static let generationSizes = 16...8_192
    private static let sharedEntries = 131_072
    private static let sweepInterval = Duration.seconds(60)
    /// Each ban is a write to the `system` range, which every node applies.
    private static let tenantBanRate = TokenRate(perSecond: 20)
    private static let nodeBanRate = TokenRate(perSecond: 500)

    private struct Count {
        var disconnects = 0
        var endsAt: Instant
    }

    private final class Tenant {
        var counts = TwoGenerations<UInt64, Count>()
        var bans = TokenBucket()
        var endsAt = Instant.zero
    }

    private var tenants: [TenantName: Tenant] = [:]
    private var bans = TokenBucket()
    private var sweepsAt = Instant.zero

    package init() {}

    package var count: Int { tenants.values.reduce(0) { $0 + $1.counts.count } }

    /// Counts a disconnect of the client with this keyed hash. Returns true if it is to be banned,
    /// and then counts from zero again. A ban beyond the rate follows a later disconnect.
    package mutating func record(
        _ client: UInt64, of name: TenantName, limit: Int, window: Duration, now: Instant
    ) -> Bool {
        if now >= sweepsAt {
            tenants = tenants.filter { now < $0.value.endsAt }
            sweepsAt = now + Self.sweepInterval
        }
        let tenant = tenants[name] ?? Tenant()
        tenants[name] = tenant
        tenant.endsAt = now + window
        var count = Count(endsAt: tenant.endsAt)
        let known = tenant.counts.remove(client)
        if let known, now < known.endsAt, known.endsAt <= count.endsAt { count = known }
        count.disconnects += 1
        if count.disconnects >= limit, tenant.bans.take(1, Self.tenantBanRate, now: now),
            bans.take(1, Self.nodeBanRate, now: now)
        {
            return true
        }
        let share = max(Self.sharedEntries / tenants.count, Self.generationSizes.lowerBound)
        if tenant.counts.newerCount >= min(share, Self.generationSizes.upperBound) {
            tenant.counts.rotate()
        }
        tenant.counts.insert(count, for: client)
        return false
    }
}
