import Base

/// The cache leases of a worker whose node has no replica of the routes; see
/// `RangeHost+CacheLeases`.
///
/// Owned by one worker. One entry for each `dist` range at most.
///
/// Invariant: while `generation` is unchanged, the worker has received the changes of every entry
/// up to each lease's index. Whatever was cached or queried in an earlier generation must not be
/// used again.
package struct HeldCacheLeases {
    private struct Lease {
        let grantor: WorkerAddress
        let term: UInt64
        let boundaryVersion: UInt64
        var index: UInt64
        var until: Instant

        /// Whether another leader, or the leader's new home, continues this lease: nothing has
        /// changed since `index`, and the request was sent before the lease ended.
        func isHandedOver(by grant: CacheLeaseGrant, from other: WorkerAddress) -> Bool {
            guard other != grantor || grant.term != term, grant.term >= term,
                grant.boundaryVersion == boundaryVersion, grant.index >= index
            else { return false }
            return grant.index - index <= grant.emptyEntries && grant.until > until
                && grant.until < until + RangeLimits.leaseTime
        }
    }

    private var leases: [RangeID: Lease] = [:]
    package private(set) var generation: UInt64 = 0
    /// The worker's count of publishes at the last renewal, and when it was last seen to change.
    private var usage: (count: UInt64, at: Instant?) = (0, nil)

    package init() {}

    /// Whether to request leases. An idle worker does not, so that it delays no SUBACK.
    package mutating func shouldRenew(publishCount: UInt64, at now: Instant) -> Bool {
        if publishCount != usage.count { usage = (publishCount, now) }
        return usage.at.map { now < $0 + RangeLimits.cacheLeaseIdleMax } ?? false
    }

    /// Extends a lease, or starts a generation if the grant does not continue the current lease.
    package mutating func record(_ grant: CacheLeaseGrant, from grantor: WorkerAddress) {
        if let known = leases[grant.range], known.grantor == grantor, known.term == grant.term,
            known.boundaryVersion == grant.boundaryVersion, known.index == grant.index
        {
            leases[grant.range]?.until = max(known.until, grant.until)
            return
        }
        if leases[grant.range]?.isHandedOver(by: grant, from: grantor) != true { generation &+= 1 }
        leases[grant.range] = Lease(
            grantor: grantor, term: grant.term, boundaryVersion: grant.boundaryVersion,
            index: grant.index, until: grant.until)
    }

    /// Advances a lease. Starts a generation unless the invalidation lists exactly what has changed
    /// since the lease's index.
    package mutating func record(_ invalidation: CacheInvalidation, from grantor: WorkerAddress) {
        guard let known = leases[invalidation.range], known.grantor == grantor,
            known.term == invalidation.term
        else {
            // The caller acknowledges the entry, which another grantor's responses may lack.
            leases[invalidation.range] = nil
            generation &+= 1
            return
        }
        if known.index != invalidation.previousIndex || invalidation.changes == nil {
            generation &+= 1
        }
        leases[invalidation.range]?.index = invalidation.index
    }

    package mutating func removeAll() {
        leases = [:]
        generation &+= 1
    }

    /// The time until which each of `ranges` is leased with its current boundaries.
    package func expiry(of ranges: [RangeDescriptor]) -> Instant {
        var until = Instant.distantFuture
        for range in ranges {
            guard let lease = leases[range.id], lease.boundaryVersion == range.boundaryVersion
            else { return .zero }
            until = min(until, lease.until)
        }
        return until
    }
}
