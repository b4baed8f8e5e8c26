import Base

/// A replica's read lease: its permission to serve queries even if it is not the leader.
///
/// The lease is measured on the boot clock from when the request was sent, so it expires here
/// before it expires on the leader.
struct HeldLease {
    /// Queries may be served until this time.
    private(set) var until = Instant.zero
    /// The range time at which the current lease was granted.
    private(set) var time = WallTime.zero
    /// Grants that take effect once their `commitIndex` is applied here. The previous lease stays
    /// valid in the meantime. At most `RangeLimits.leaseRequestsMax`.
    private var granted: [(until: Instant, commitIndex: UInt64, time: WallTime)] = []
    /// The number of the last request.
    private(set) var number: UInt64 = 0
    /// The send times of the most recent requests, newest last. A grant may arrive after the next
    /// request has been sent. At most `RangeLimits.leaseRequestsMax`.
    private var askedAt: [Instant] = []
    var renewAt = Instant.zero
    /// The node that sent the latest grant.
    var grantor: NodeID?
    /// The expiry time last reported to this node's workers.
    var reported = Instant.zero
    /// The value of `visibleIndex` last reported to the leader.
    var reportedIndex: UInt64 = 0

    /// Schedules the next renewal for a multiple of `leaseRenewAfter`. All replicas of a node then
    /// renew in the same turn, and their messages share one block per destination.
    mutating func scheduleRenewal(after now: Instant) {
        renewAt = now.nextMultiple(of: RangeLimits.leaseRenewAfter)
    }

    mutating func renewEarly() {
        renewAt = min(renewAt, askedAt.last.map { $0 + RangeLimits.earlyRenewAfter } ?? .zero)
    }

    /// Assigns the next request number and records the send time.
    mutating func recordRequest(at now: Instant) {
        number += 1
        if askedAt.count == RangeLimits.leaseRequestsMax { askedAt.removeFirst() }
        askedAt.append(now)
    }

    /// The send time of a request, or nil if it is too old or was never sent.
    func sendingTime(of request: UInt64) -> Instant? {
        guard request <= number, number - request < UInt64(askedAt.count) else { return nil }
        return askedAt[askedAt.count - 1 - Int(number - request)]
    }

    /// Records a grant. The leader had applied `commitIndex` when it granted the lease, at range
    /// time `time`.
    mutating func recordGrant(
        until end: Instant, behind commitIndex: UInt64, _ time: WallTime, at now: Instant
    ) {
        granted.removeAll { $0.until <= now }
        if granted.count < RangeLimits.leaseRequestsMax { granted.append((end, commitIndex, time)) }
    }

    /// Activates the grants that were waiting for entries up to `index` to be applied.
    mutating func recordApplied(_ index: UInt64) {
        if granted.isEmpty { return }
        for grant in granted where grant.commitIndex <= index && grant.until > until {
            (until, time) = (grant.until, grant.time)
        }
        granted.removeAll { $0.commitIndex <= index }
    }
}

/// The read leases that a leader has granted to other replicas.
///
/// A command is acknowledged only when each holder has made it visible or its lease has expired. A
/// client that receives the acknowledgement therefore sees the effect on every node (promise 2 of
/// Docs/Build/GUARANTEES.md).
struct GrantedLeases {
    struct Holder {
        /// The expiry time on the leader's clock, including a margin for clock drift.
        var until: Instant
        /// The holder has applied the entries up to this index, and every worker of its node knows
        /// them.
        var visibleIndex: UInt64 = 0
        /// A holder that fell behind gets no new lease until the entries up to this index are
        /// visible there. They are all committed, so every replica of the range can catch up.
        var requiredIndex: UInt64 = 0
    }

    private(set) var holders: [NodeID: Holder] = [:]

    /// The leases of workers that cache responses instead of using a local replica.
    var caches = GrantedCacheLeases()

    var isEmpty: Bool { holders.isEmpty && caches.isEmpty }

    /// A new leader does not know which leases earlier leaders granted, so it assumes the longest
    /// lease for every node.
    init(others: [NodeID] = [], until: Instant = .zero) {
        for node in others { holders[node] = Holder(until: until) }
    }

    mutating func note(_ node: NodeID, visibleIndex index: UInt64) {
        holders[node, default: Holder(until: .zero)].visibleIndex = max(
            holders[node]?.visibleIndex ?? 0, index)
    }

    mutating func grant(_ node: NodeID, until: Instant) {
        holders[node, default: Holder(until: .zero)].until = max(
            holders[node]?.until ?? .zero, until)
    }

    mutating func refuse(_ node: NodeID, before index: UInt64) {
        holders[node, default: Holder(until: .zero)].requiredIndex = index
    }

    /// Whether a node whose entries are visible up to `index` has caught up since it was last
    /// denied a lease.
    func mayHold(_ node: NodeID, visibleIndex index: UInt64) -> Bool {
        index >= holders[node]?.requiredIndex ?? 0
    }

    /// Whether no holder can still serve a query that misses the entry at `index`.
    func isVisible(_ index: UInt64, at now: Instant) -> Bool {
        holders.values.allSatisfy { $0.visibleIndex >= index || $0.until <= now }
            && caches.isVisible(index, at: now)
    }

    /// The earliest lease expiry among the holders on which the entry at `index` is not visible
    /// yet.
    func nextEnd(behind index: UInt64, at now: Instant) -> Instant {
        var next = caches.nextEnd(behind: index, at: now)
        for holder in holders.values where holder.visibleIndex < index && holder.until > now {
            next = min(next, holder.until)
        }
        return next
    }
}

/// Tells every worker of a replica's node until when the replica's responses and patches are valid
/// (`routeLease`).
///
/// ```
///  store u8 | range number u64 | boot clock in nanoseconds u64 | the range's time u64
/// ```
/// It never leaves the node and has no version.
package struct LeaseUpdate: Equatable, Sendable {
    package var range: RangeID
    /// Zero if the lease has been invalidated.
    package var until: Instant
    /// The range's time at some moment since `askedAt`.
    package var time: WallTime

    package init(range: RangeID, until: Instant, time: WallTime) {
        self.range = range
        self.until = until
        self.time = time
    }

    /// When the lease was asked for.
    package var askedAt: Instant { until + (.zero - RangeLimits.leaseTime) }

    package func encode(into writer: inout ByteWriter) {
        writer.append(rangeID: range)
        writer.append(bigEndian: until.nanoseconds)
        writer.append(bigEndian: time.milliseconds)
    }

    package init(_ bytes: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(bytes)
        range = try reader.readRangeID(bytes)
        until = Instant(nanoseconds: try reader.readUInt64(bytes))
        time = WallTime(milliseconds: try reader.readUInt64(bytes))
    }
}
