import Base

/// The cache leases that the leader of a `dist` range has granted; see `RangeHost+CacheLeases`.
///
/// Owned by the leader's replica, for one term. Bounded by `RangeLimits.cacheLeasesMax`.
///
/// Invariants:
/// - A holder's `until` is later than the end of every lease that it was granted in this term.
/// - A holder with an unexpired lease has been sent an invalidation for every entry after its
///   `acknowledgedIndex`, up to `sentIndex`.
struct GrantedCacheLeases {
    private struct Holder {
        let address: WorkerAddress
        /// The expiry time on the leader's clock, including a margin for clock drift.
        var until = Instant.zero
        var requestedAt: Instant
        /// The holder uses no cached response that misses an entry up to this index.
        var acknowledgedIndex: UInt64 = 0
        /// The oldest invalidation that is not acknowledged, and since when it has been the oldest.
        var awaited: (index: UInt64, since: Instant)?
    }

    private var holders: [Holder] = []
    private var positions: [WorkerAddress: Int] = [:]
    /// Until this time, any worker may hold a lease that an earlier leader granted.
    private var inheritedUntil = Instant.zero
    /// The last entry for which invalidations were sent.
    private(set) var sentIndex: UInt64 = 0

    init(inheritedUntil: Instant = .zero) { self.inheritedUntil = inheritedUntil }

    var isEmpty: Bool { holders.isEmpty && inheritedUntil == .zero }

    /// Grants or renews a lease from the entry at `index` on. Returns false if the table is full,
    /// or if the holder is late with an acknowledgement. A holder that receives nothing therefore
    /// delays responses only once.
    mutating func grant(_ address: WorkerAddress, index: UInt64, at now: Instant) -> Bool {
        sentIndex = index
        guard let position = position(adding: address, at: now) else { return false }
        holders[position].requestedAt = now
        if let awaited = holders[position].awaited,
            awaited.since + RangeLimits.leaseRenewAfter <= now
        {
            return false
        }
        // Without an earlier lease, the holder starts at `index` or not at all.
        if holders[position].until <= now { holders[position].acknowledgedIndex = index }
        holders[position].until = now + RangeLimits.leaseTime + RangeLimits.leaseMargin
        return true
    }

    private mutating func position(adding address: WorkerAddress, at now: Instant) -> Int? {
        if let position = positions[address] { return position }
        guard holders.count < RangeLimits.cacheLeasesMax else { return nil }
        positions[address] = holders.count
        holders.append(Holder(address: address, requestedAt: now))
        return holders.count - 1
    }

    /// Records that the entries up to `index` are applied, and returns the holders to invalidate.
    mutating func advance(to index: UInt64, at now: Instant) -> [WorkerAddress] {
        sentIndex = index
        var receivers: [WorkerAddress] = []
        for position in holders.indices where holders[position].until > now {
            if holders[position].awaited == nil { holders[position].awaited = (index, now) }
            receivers.append(holders[position].address)
        }
        return receivers
    }

    mutating func acknowledge(_ index: UInt64, by address: WorkerAddress, at now: Instant) {
        guard let position = positions[address], index <= sentIndex else { return }
        holders[position].acknowledgedIndex = max(holders[position].acknowledgedIndex, index)
        guard let awaited = holders[position].awaited, index >= awaited.index else { return }
        let isComplete = index == sentIndex || holders[position].until <= now
        holders[position].awaited = isComplete ? nil : (sentIndex, now)
    }

    /// Forgets the holders that have stopped requesting leases. Their leases expired long ago.
    mutating func removeIdle(at now: Instant) {
        let count = holders.count
        holders.removeAll { $0.requestedAt + RangeLimits.cacheLeaseIdleMax <= now }
        guard holders.count < count else { return }
        positions = [:]
        for (position, holder) in holders.enumerated() { positions[holder.address] = position }
    }

    /// Whether no worker can still use a cached response that misses the entry at `index`.
    func isVisible(_ index: UInt64, at now: Instant) -> Bool {
        inheritedUntil <= now
            && holders.allSatisfy { $0.acknowledgedIndex >= index || $0.until <= now }
    }

    /// The earliest expiry among the leases that keep the entry at `index` from being visible.
    func nextEnd(behind index: UInt64, at now: Instant) -> Instant {
        var next = inheritedUntil > now ? inheritedUntil : .distantFuture
        for holder in holders where holder.acknowledgedIndex < index && holder.until > now {
            next = min(next, holder.until)
        }
        return next
    }
}
