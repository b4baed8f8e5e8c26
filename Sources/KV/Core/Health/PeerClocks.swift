import Base

/// Compares this node's clocks with those of its peers.
///
/// Owned by `MachineHealth`. One entry for each peer. A lead is the milliseconds by which a time is
/// ahead of this node's steady time.
package struct PeerClocks {
    private struct Peer {
        var clusterLead: Int64?
        var certainLead: Int64?
        var claim: DowntimeClaim?
        /// False until the peer has sent a report whose claim is not `pending`.
        var hasVoted = false
        /// Set once two samples, taken some time apart, agree. A delayed frame does not count then.
        var wallLead: Int64?
        var sample: (lead: Int64, at: WallTime)?
    }

    /// Differences up to this many milliseconds are attributed to network delay.
    private static let tolerance: UInt64 = 2_000
    /// Milliseconds. A peer's wall time counts once two reports this far apart agree within as
    /// much. Reports that were delayed and then arrived together do not.
    private static let sampleSpan: Int64 = 500
    /// Milliseconds. Machines that get their power back together do not start together.
    private static let ballotWait: Int64 = 10_000

    private let clock: NodeClock?
    private var peers: [NodeID: Peer] = [:]
    /// This node's clocks at the last tick. A sole voter can become leader before the first.
    private var steadyTime: WallTime?
    private(set) var wallTime = WallTime.zero
    /// The steady time of the first tick, or at which the latest peer reported for the first time.
    private var lastArrival = WallTime.zero

    package init(_ clock: NodeClock?) { self.clock = clock }

    package mutating func tick(now: Instant, wallTime: WallTime) {
        steadyTime = clock?.steadyTime(at: now) ?? wallTime
        self.wallTime = wallTime
        if lastArrival == .zero { lastArrival = steadyTime ?? .zero }
    }

    /// Zero before the first tick.
    var clusterTime: WallTime {
        steadyTime?.shifted(byMilliseconds: clock?.clusterLead ?? 0) ?? .zero
    }

    var certainTime: WallTime {
        clock?.isSynchronized == true ? clusterTime : clock?.confirmedTime ?? .zero
    }

    /// What this node tells its peers about the downtime, until it has learned the cluster time.
    package var claim: HealthReport.Claim? {
        guard let clock, let claim = clock.claim, !clock.isSynchronized else { return nil }
        guard let steadyTime else { return .pending }
        return .init(time: steadyTime.shifted(byMilliseconds: claim.lead), basis: claim.basis)
    }

    mutating func record(clusterTime: WallTime, of node: NodeID) {
        guard let steadyTime, clusterTime != .zero else { return }
        peers[node, default: Peer()].clusterLead = clusterTime.lead(over: steadyTime)
    }

    package mutating func record(_ report: HealthReport, of node: NodeID) {
        guard let steadyTime else { return }
        var peer = peers[node] ?? Peer()
        if peer.certainLead == nil { lastArrival = steadyTime }
        peer.hasVoted = report.claim != .pending
        peer.claim = report.claim.map {
            DowntimeClaim(lead: $0.time.lead(over: steadyTime), basis: $0.basis)
        }
        peer.certainLead = report.certainTime.lead(over: steadyTime)
        let lead = report.wallTime.lead(over: steadyTime)
        if let last = peer.sample, steadyTime.lead(over: last.at) >= Self.sampleSpan,
            (lead - last.lead).magnitude < Self.sampleSpan
        {
            peer.wallLead = lead
        }
        peer.sample = (lead, steadyTime)
        peers[node] = peer
    }

    mutating func remove(_ node: NodeID) { peers[node] = nil }

    /// The lead of the cluster time, for a new leader among `voters`. A node that has not learned
    /// it takes the time that a majority has reached, or the slowest known one, unless a later time
    /// is certain or wins the `DowntimeVote`.
    package func clusterLead(among voters: [NodeID]) -> Int64 {
        var lead = clock?.clusterLead ?? 0
        if let steadyTime, clock?.isSynchronized != true {
            let leads = ([0] + voters.compactMap { peers[$0]?.clusterLead }).sorted(by: >)
            let certain = voters.compactMap { peers[$0]?.certainLead }
            lead = leads[min(voters.count / 2, leads.count - 1)]
            lead = certain.reduce(max(lead, certainTime.lead(over: steadyTime)), max)
            lead = max(lead, vote(among: voters, at: steadyTime).lead ?? lead)
        }
        return lead.magnitude > Self.tolerance ? lead : 0
    }

    /// Whether the cluster time may still leap over a downtime, because machines have rebooted.
    var isDowntimeOpen: Bool {
        guard let clock, !clock.isSynchronized else { return false }
        return clock.claim != nil || peers.values.contains { $0.claim != nil }
    }

    /// Whether an elected leader must not begin yet. `system` decides on the downtime, and waits a
    /// while for the clocks that it needs. Every other range waits for that decision, because its
    /// time cannot leap once it has stored something.
    package func delaysLeader(of range: RangeID, voters: [NodeID]) -> Bool {
        guard isDowntimeOpen else { return false }
        guard range == .system, let steadyTime else { return true }
        return vote(among: voters, at: steadyTime).needsMoreBallots
            && steadyTime.lead(over: lastArrival) < Self.ballotWait
    }

    private func vote(among voters: [NodeID], at steadyTime: WallTime) -> DowntimeVote {
        let own = DowntimeVote.Ballot(
            claim: clock?.claim, clusterLead: 0, certainLead: certainTime.lead(over: steadyTime))
        let others = voters.compactMap { peers[$0] }.filter(\.hasVoted).compactMap { peer in
            peer.certainLead.map {
                DowntimeVote.Ballot(
                    claim: peer.claim, clusterLead: peer.clusterLead ?? $0, certainLead: $0)
            }
        }
        return DowntimeVote([own] + others, voterCount: voters.count)
    }

    /// Tells the workers which wall times `running` nodes confirm. Returns the milliseconds by
    /// which this node's wall clock is ahead of those, or of its only peer's.
    func reviewWallClocks(of running: [NodeID]) -> Int64 {
        let leads = running.compactMap { peers[$0]?.wallLead }.sorted()
        let outer = max(leads.count / 2 - 1, 0)
        let plausible = leads.isEmpty ? nil : leads[outer]...leads[leads.count - 1 - outer]
        clock?.plausibleWallLeads = leads.count > 1 ? plausible : nil
        guard let plausible, let steadyTime else {
            clock?.setMajorityWallLead(nil)
            return 0
        }
        let own = wallTime.lead(over: steadyTime)
        clock?.setMajorityWallLead((leads + [own]).sorted()[leads.count / 2])
        let skew = own - min(max(own, plausible.lowerBound), plausible.upperBound)
        return skew.magnitude > Self.tolerance ? skew : 0
    }
}
