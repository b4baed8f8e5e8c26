import Base
import KV

/// The holder's side of cache leases, on a node without a replica of the routes; see
/// `RangeHost+CacheLeases`. A worker without them still routes, with a query for every publish.
extension PublishRouter {
    func renewCacheLeases() {
        guard client.queriesLeadersForRoutes,
            routing.shouldRenewLeases(
                publishCount: services.metrics[.publishesIn] &+ services.metrics[.parked],
                at: services.now)
        else { return }
        for range in client.map[.dist] {
            guard let leader = range.leader else { continue }
            let request = LeaseRequest(
                range: range.id, boundaryVersion: range.boundaryVersion, holder: services.address,
                epoch: services.epoch, number: services.now.nanoseconds, appliedIndex: 0)
            sendBuffer.send(.cacheLeaseRequest, to: leader) { request.encode(into: &$0) }
        }
    }

    func receiveCacheLeaseGrant(_ body: RawSpan, from grantor: WorkerAddress) {
        guard let grant = try? CacheLeaseGrant(body) else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        guard grant.epoch == services.epoch, client.queriesLeadersForRoutes else { return }
        client.grantors.record(grantor, of: grant.range, until: grant.until)
        if !routing.record(grant, from: grantor) {
            acknowledgeEntry(grant.index, of: grant.range, to: grantor)
        }
        routeLease.requestReview()
    }

    func receiveCacheInvalidation(_ body: RawSpan, from grantor: WorkerAddress) {
        guard let invalidation = try? CacheInvalidation(body) else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        if client.queriesLeadersForRoutes { routing.record(invalidation, from: grantor) }
        acknowledgeEntry(invalidation.index, of: invalidation.range, to: grantor)
    }

    /// Drops the plans from other nodes if their leases have ended, and sets the next check.
    func reviewCacheLeases() {
        let ranges = client.queriesLeadersForRoutes ? routeLease.ranges : nil
        routeLease.limitCache(until: routing.reviewLeases(of: ranges, at: services.clock.readTime))
    }

    private func acknowledgeEntry(_ index: UInt64, of range: RangeID, to grantor: WorkerAddress) {
        let request = LeaseRequest(
            range: range, boundaryVersion: 0, holder: services.address, epoch: services.epoch,
            number: 0,
            appliedIndex: index)
        sendBuffer.send(.cacheLeaseRequest, to: grantor) { request.encode(into: &$0) }
    }
}
