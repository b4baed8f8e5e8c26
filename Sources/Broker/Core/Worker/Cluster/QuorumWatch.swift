import Base

/// Decides when to tell the operator that this node has lost its quorum, and has regained it.
/// `OutageWatch` decides what happens to the clients.
///
/// A quorum of `system` confirms every lease on that range, so a lease proves that one exists.
/// Other ranges may have other voters; the caller judges them by the node registry. Owned by the
/// first worker. Invariant: `lost` and `regained` alternate, beginning with `lost`.
package struct QuorumWatch {
    /// A result of `review`.
    package enum Change: Equatable, Sendable {
        case lost
        case regained(after: Duration)
    }

    /// The time without a lease that counts as a lost quorum if too few voters are reachable.
    static let silenceMax = Duration.seconds(2)
    /// The same if enough voters seem reachable. It is far longer than an election.
    static let stallMax = Duration.seconds(10)

    /// The time without a lease; nil before the first one. It grows by at most a second per review,
    /// so that a pause of this process does not count.
    private var silence: Duration?
    /// How long some range has had too many dead voters. That is briefly so while nodes start.
    private var deadTime = Duration.zero
    private var hasNewLease = false
    private var reviewedAt = Instant.zero
    private var lostAt: Instant?

    package init() {}

    package mutating func recordLease() { hasNewLease = true }

    /// Call at least once a second. `reachesMajority` tells whether most voters of `system` are
    /// reachable, and `hasDeadMajority` whether the cluster has declared too many voters of any
    /// range dead.
    package mutating func review(
        reachesMajority: Bool, hasDeadMajority: Bool, now: Instant
    ) -> Change? {
        let elapsed = min(now - reviewedAt, .seconds(1))
        silence = hasNewLease ? .zero : silence.map { $0 + elapsed }
        deadTime = hasDeadMajority ? deadTime + elapsed : .zero
        hasNewLease = false
        reviewedAt = now
        guard let silence else { return nil }
        if let since = lostAt {
            guard silence == .zero, !hasDeadMajority else { return nil }
            lostAt = nil
            return .regained(after: now - since)
        }
        let limit = reachesMajority ? Self.stallMax : Self.silenceMax
        guard deadTime >= Self.silenceMax || silence >= limit else { return nil }
        lostAt = now
        return .lost
    }
}
