import Base
import KV

extension Worker {
    /// Handles a lease update for one range.
    func receiveRouteLease(_ body: RawSpan) {
        guard let update = try? LeaseUpdate(body) else { return }
        if update.range == .system, update.until != .zero {
            services.clock.synchronize(with: update)
            services.cluster.quorum.recordLease()
            host.serviceGaps.recordLease(at: now)
            if host.isClustered, !host.isOver {
                for push in groupHandler.groupMembers.record(update) {
                    push.withRawSpan(groupHandler.receiveGroupPush)
                }
            }
            // This lease is renewed as often as the cache leases must be, so they need no timer.
            router.renewCacheLeases()
            // A response to a request may have changed the range map.
            router.routeLease.requestReview()
        }
        guard update.range.store == .dist else { return }
        router.routeLease.record(update)
        // A renewal can wait for the end of the mail, where one review covers all ranges.
        guard update.until == .zero else { return }
        router.routing.clearCache()
        router.reviewRouteLeases()
    }
}
