import Base

/// Decides how much downtime a cluster counts after its machines have rebooted.
///
/// 1. The earliest time of a synchronized clock counts, if there is one.
/// 2. It counts only as far as the clocks of a majority have come, synchronized or not.
/// 3. A voter that has not rebooted knows the time, and nobody may go beyond it.
///
/// A value for one decision. Leads are in milliseconds over the deciding node's steady time.
package struct DowntimeVote {
    /// What one voter has reported.
    package struct Ballot {
        /// Nil if the voter has not rebooted, or has learned the cluster time since.
        let claim: DowntimeClaim?
        /// The voter's own cluster time, and the last one that a leader has told it.
        let clusterLead: Int64
        let certainLead: Int64

        package init(claim: DowntimeClaim?, clusterLead: Int64, certainLead: Int64) {
            self.claim = claim
            self.clusterLead = clusterLead
            self.certainLead = certainLead
        }

        /// Nil for a clock that has no say.
        fileprivate var lead: Int64? {
            claim?.basis == .contradicted ? nil : claim?.lead ?? clusterLead
        }
    }

    /// In milliseconds. A shorter downtime is not worth waiting for a voter.
    private static var longDowntimeMin: Int64 { 60_000 }

    private let ballots: [Ballot]
    private let voterCount: Int

    package init(_ ballots: [Ballot], voterCount: Int) {
        self.ballots = ballots
        self.voterCount = voterCount
    }

    /// The lead of the cluster time with the downtime. Nil if no clock can be trusted.
    package var lead: Int64? {
        guard let synchronizedLead else { return nil }
        let trusted = min(synchronizedLead, majorityLead ?? .max)
        return ballots.filter { $0.claim == nil }.map(\.clusterLead).reduce(trusted, min)
    }

    /// Whether a voter that has not reported yet could still prove or refute a long downtime.
    package var needsMoreBallots: Bool {
        ballots.count < voterCount && ballots.allSatisfy { $0.claim != nil }
            && ballots.contains { $0.lead ?? .max > Self.longDowntimeMin }
    }

    /// The latest time that a majority of the clocks has reached. It keeps one wrong time server
    /// from deleting data.
    private var majorityLead: Int64? {
        ballots.compactMap(\.lead).sorted(by: >).dropFirst(voterCount / 2).first
    }

    /// A voter that stopped before the others has no say here: they may have left a downtime
    /// uncounted since, and counting it now would age the data that they stored afterwards.
    private var synchronizedLead: Int64? {
        let recent = (ballots.map(\.certainLead).max() ?? 0) - ClockRecord.ageMax
        return ballots.filter { $0.claim?.basis == .synchronized && $0.certainLead >= recent }
            .compactMap(\.lead).min()
    }
}
