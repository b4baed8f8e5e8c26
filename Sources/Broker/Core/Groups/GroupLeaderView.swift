/// What a member knows about the leader of its group's inbox, and keeps for the next one. Owned by
/// a `GroupMembership`. Its terms never decrease.
struct GroupLeaderView {
    /// The newest term in which a leader has pushed to this member.
    private var leaderTerm: UInt64 = 0
    /// The newest term whose leader was told what the member holds.
    private(set) var claimedTerm: UInt64 = 0
    /// The lease that the client has acknowledged last.
    private(set) var newestAcknowledged: UInt64?
    /// The leader gives the member nothing more until it has acknowledged its latest lease.
    private(set) var awaitsAcknowledgement = false
    /// That lease, until it has ended. It should be the connection's only message in flight.
    private(set) var isolated: UInt64?

    /// Returns false for the push of a former leader whose successor has pushed already. That one
    /// leases the stored messages again, and these copies would arrive behind newer messages.
    mutating func acceptsPush(in term: UInt64?) -> Bool {
        guard let term else { return true }
        leaderTerm = max(leaderTerm, term)
        return term == leaderTerm
    }

    mutating func recordClaim(in term: UInt64) { claimedTerm = max(claimedTerm, term) }

    mutating func recordLease(_ sequence: UInt64, isAlone: Bool) {
        awaitsAcknowledgement = isAlone
        isolated = isAlone ? sequence : nil
    }

    mutating func recordEnd(of sequence: UInt64, isAcknowledged: Bool) {
        if isAcknowledged { newestAcknowledged = sequence }
        if sequence == isolated { isolated = nil }
    }
}
