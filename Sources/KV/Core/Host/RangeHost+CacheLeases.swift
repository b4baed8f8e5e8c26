import Base

/// The leader's side of cache leases. They let a worker on a node without a replica of the routes
/// cache the responses to its route queries.
///
/// ```
///   worker --cacheLeaseRequest------------> leader: confirms its leadership with a quorum
///   worker <--cacheLeaseGrant, index n----- leader: command responses now wait for this worker
///   worker <--cacheInvalidation, n + 1----- leader: one for every entry
///   worker --cacheLeaseRequest (number 0)-> leader: n + 1 is acknowledged, so SUBACK may be sent
/// ```
/// The request is a `LeaseRequest` whose number is the holder's boot clock. The leader sends no
/// response to a command until every holder has acknowledged the entry or lost its lease.
///
/// A new leader does not know the holders, so it waits for one lease period. Most clusters have the
/// routes on every node and must not pay for that. A range therefore commits a marker before its
/// first cache lease, and only the leaders of a marked range wait. Both halves of a split keep the
/// marker. A lease is granted only for the current boundaries, so the wait of the upper half's
/// first leader outlasts every lease on the unsplit range.
extension RangeHost {
    /// The marker is a fence of this node ID, which never exists. Fences are replicated, stored and
    /// copied by a split.
    private static let cacheMarker = NodeID(0)

    private func hasCacheMarker(_ replica: RangeReplica) -> Bool {
        replica.lanes.floor(of: Self.cacheMarker).rawValue > 0
    }

    /// The cache leases that a new leader must assume.
    func inheritedCacheLeases(_ replica: RangeReplica) -> GrantedCacheLeases {
        guard hasCacheMarker(replica) else { return GrantedCacheLeases() }
        return GrantedCacheLeases(
            inheritedUntil: now + RangeLimits.leaseMargin + RangeLimits.leaseTime)
    }

    /// Handles a request or an acknowledgement on the leader.
    func receiveCacheLeaseRequest(_ request: LeaseRequest, _ replica: RangeReplica) {
        guard request.number > 0 else {
            replica.granted.caches.acknowledge(request.appliedIndex, by: request.holder, at: now)
            // Check the held responses once per turn, however many holders acknowledge in it.
            if !replica.held.isEmpty { leasesDue = .zero }
            return
        }
        // Where every node is to have a replica, a joining node lacks one only briefly.
        guard replica.descriptor.id.store == .dist, Placement.isPartial(.dist, nodeRegistry),
            nodeRegistry.isAlive(request.holder.node, request.epoch)
        else { return }
        guard hasCacheMarker(replica) else {
            return fence(Self.cacheMarker, through: LivenessEpoch(1), in: replica)
        }
        var request = request
        request.isForCache = true
        replica.newLeases.append(request)
        activate(replica)
    }

    /// Responds to a request after a quorum has confirmed that this replica was leader when the
    /// request arrived.
    func grantCacheLease(_ request: LeaseRequest, _ replica: RangeReplica) {
        guard request.boundaryVersion == replica.descriptor.boundaryVersion else { return }
        invalidateCaches(replica)
        // Every current holder has been sent these changes, and a new one starts after them.
        _ = (replica.machine as? any CachedMachine)?.takeChanges()
        let isGranted = replica.granted.caches.grant(
            request.holder, index: replica.logIndex, at: now)
        var grant = CacheLeaseGrant(
            to: request, term: replica.descriptor.leaderTerm, index: replica.logIndex,
            until: isGranted ? Instant(nanoseconds: request.number) + RangeLimits.leaseTime : .zero)
        grant.emptyEntries = replica.emptyEntries
        sendBuffer.send(.cacheLeaseGrant, to: request.holder) { grant.encode(into: &$0) }
    }

    /// Sends the holders the changes of the entries that were applied since the last call.
    func invalidateCaches(_ replica: RangeReplica) {
        let previous = replica.granted.caches.sentIndex
        guard replica.isLeading, !replica.granted.caches.isEmpty, previous < replica.logIndex
        else { return }
        let holders = replica.granted.caches.advance(to: replica.logIndex, at: now)
        guard !holders.isEmpty else { return }
        let invalidation = CacheInvalidation(
            range: replica.descriptor.id, term: replica.descriptor.leaderTerm,
            previousIndex: previous, index: replica.logIndex,
            changes: (replica.machine as? any CachedMachine)?.takeChanges())
        for holder in holders {
            sendBuffer.send(.cacheInvalidation, to: holder) { invalidation.encode(into: &$0) }
        }
    }
}
