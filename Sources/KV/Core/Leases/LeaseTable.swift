import Base

/// A replica's permission to answer questions about its range although it may not lead it.
///
/// Counted by the boot clock from the sending of the request, so that it ends before the leader's
/// count of it does.
struct HeldLease {
    /// Questions are answered until then.
    private(set) var until = Instant.zero
    /// The range's time when that was granted.
    private(set) var time = WallTime.zero
    /// What holds until then once `commitIndex` is applied here; the lease of before runs on
    /// meanwhile. At most `RangeLimits.leaseRequestsMax`.
    private var granted: [(until: Instant, commitIndex: UInt64, time: WallTime)] = []
    /// Of the last request.
    private(set) var number: UInt64 = 0
    /// When the last requests were sent, the newest last: a grant may come after the next request.
    /// At most `RangeLimits.leaseRequestsMax`.
    private var askedAt: [Instant] = []
    var renewAt = Instant.zero
    /// What the workers of this node were told last.
    var told = Instant.zero
    /// What the leader was told last of `inForce`.
    var toldIndex: UInt64 = 0

    /// Gives the next request its number.
    mutating func recordRequest(at now: Instant) {
        number += 1
        if askedAt.count == RangeLimits.leaseRequestsMax { askedAt.removeFirst() }
        askedAt.append(now)
    }

    /// Nil for a request that is too old, or was never sent.
    func sendingTime(of request: UInt64) -> Instant? {
        guard request <= number, number - request < UInt64(askedAt.count) else { return nil }
        return askedAt[askedAt.count - 1 - Int(number - request)]
    }

    /// The leader had applied `commitIndex` when it granted the lease, at the range's `time`.
    mutating func recordGrant(
        until end: Instant, behind commitIndex: UInt64, _ time: WallTime, at now: Instant
    ) {
        granted.removeAll { $0.until <= now }
        if granted.count < RangeLimits.leaseRequestsMax { granted.append((end, commitIndex, time)) }
    }

    /// Entries up to `index` are applied here: what was granted behind them counts.
    mutating func recordApplied(_ index: UInt64) {
        if granted.isEmpty { return }
        for grant in granted where grant.commitIndex <= index && grant.until > until {
            (until, time) = (grant.until, grant.time)
        }
        granted.removeAll { $0.commitIndex <= index }
    }
}

/// What a leader knows of the replicas that answer questions beside its own.
///
/// A command is answered when each of them has it in force, or has no lease any more: whoever hears
/// the answer finds its effect at every node (promise 2 of README).
struct GrantedLeases {
    struct Holder {
        /// The leader's count of the lease, with a margin for clocks that drift.
        var until: Instant
        /// Entries up to here are applied there, and known to every worker of the node.
        var inForce: UInt64 = 0
        /// It has not kept up: it gets no further lease before entries up to here are in force
        /// there. All of them are committed, so any replica of the range comes to that.
        var owes: UInt64 = 0
    }

    private(set) var holders: [NodeID: Holder] = [:]

    var isEmpty: Bool { holders.isEmpty }

    /// A new leader does not know what others have granted: it counts the longest lease for all.
    init(others: [NodeID] = [], until: Instant = .zero) {
        for node in others { holders[node] = Holder(until: until) }
    }

    mutating func note(_ node: NodeID, inForce index: UInt64) {
        holders[node, default: Holder(until: .zero)].inForce = max(
            holders[node]?.inForce ?? 0, index)
    }

    mutating func grant(_ node: NodeID, until: Instant) {
        holders[node, default: Holder(until: .zero)].until = max(
            holders[node]?.until ?? .zero, until)
    }

    mutating func refuse(_ node: NodeID, before index: UInt64) {
        holders[node, default: Holder(until: .zero)].owes = index
    }

    /// Whether a node that has entries up to `index` in force has caught up since it was refused.
    func mayHold(_ node: NodeID, inForce index: UInt64) -> Bool {
        index >= holders[node]?.owes ?? 0
    }

    /// Whether nobody answers any more as if an entry had not been.
    func isInForce(_ index: UInt64, at now: Instant) -> Bool {
        holders.values.allSatisfy { $0.inForce >= index || $0.until <= now }
    }

    /// When the next lease of a holder runs out that is behind an entry.
    func nextEnd(behind index: UInt64, at now: Instant) -> Instant {
        var next = Instant.distantFuture
        for holder in holders.values where holder.inForce < index && holder.until > now {
            next = min(next, holder.until)
        }
        return next
    }
}

/// To every worker of a replica's own node: until when its answers and patches hold (`routeLease`).
///
/// ```
///  store u8 | range number u64 | boot clock in nanoseconds u64 | the range's time u64
/// ```
/// It never leaves the node and has no version.
package struct LeaseUpdate: Equatable, Sendable {
    package var range: RangeID
    /// Zero for a lease that is void.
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
