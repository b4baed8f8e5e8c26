import Base

/// Decides how much downtime a cluster counts after its machines have rebooted.
///
/// 1. If the clocks of a majority of the voters agree, their time counts.
/// 2. Otherwise the earliest time of a synchronized clock counts, if there is one.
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

    /// Clocks agree within this many milliseconds. Hardware clocks drift while the power is off.
    private static var agreementSpan: Int64 { 60_000 }

    private let ballots: [Ballot]
    private let voterCount: Int

    package init(_ ballots: [Ballot], voterCount: Int) {
        self.ballots = ballots
        self.voterCount = voterCount
    }

    /// The lead of the cluster time with the downtime. Nil if no clock can be trusted.
    package var lead: Int64? {
        guard ballots.contains(where: { $0.claim != nil }),
            let trusted = agreedLead ?? synchronizedLead
        else { return nil }
        return ballots.filter { $0.claim == nil }.map(\.clusterLead).reduce(trusted, min)
    }

    /// Whether a voter that has not reported yet could still bring about a majority, or refute a
    /// long downtime because it has not rebooted.
    package var needsMoreBallots: Bool {
        guard ballots.count < voterCount, ballots.contains(where: { $0.claim != nil }) else {
            return false
        }
        guard let agreedLead else { return true }
        return agreedLead > Self.agreementSpan && ballots.allSatisfy { $0.claim != nil }
    }

    /// The latest time that a majority has reached, if their clocks agree. One clock alone agrees
    /// with nobody.
    private var agreedLead: Int64? {
        let leads = ballots.compactMap(\.lead).sorted(by: >)
        let majority = max(voterCount / 2 + 1, 2)
        return zip(leads, leads.dropFirst(majority - 1)).first { $0 - $1 <= Self.agreementSpan }?.1
    }

    /// A voter that stopped before the others has no say here: they may have left a downtime
    /// uncounted since, and counting it now would age the data that they stored afterwards.
    private var synchronizedLead: Int64? {
        let recent = (ballots.map(\.certainLead).max() ?? 0) - ClockRecord.ageMax
        return ballots.filter { $0.claim?.basis == .synchronized && $0.certainLead >= recent }
            .compactMap(\.lead).min()
    }
}
