import Base
import KV
import Testing

@Suite("The voters decide how much downtime counts")
struct DowntimeVoteTests {
    private static let hour: Int64 = 3_600_000

    private func rebooted(
        _ hours: Int64, _ basis: DowntimeClaim.Basis = .unconfirmed, stoppedHoursEarlier: Int64 = 0
    ) -> DowntimeVote.Ballot {
        .init(
            claim: DowntimeClaim(lead: hours * Self.hour, basis: basis), clusterLead: 0,
            certainLead: -stoppedHoursEarlier * Self.hour)
    }

    private func running(_ hours: Int64) -> DowntimeVote.Ballot {
        .init(claim: nil, clusterLead: hours * Self.hour, certainLead: 0)
    }

    private func hours(_ ballots: DowntimeVote.Ballot..., of voters: Int = 3) -> Int64? {
        DowntimeVote(ballots, voterCount: voters).lead.map { $0 / Self.hour }
    }

    @Test("a majority shortens the downtime of a synchronized clock, and never lengthens it")
    func majority() {
        #expect(hours(rebooted(12), rebooted(99, .synchronized), rebooted(12)) == 12)
        #expect(hours(rebooted(12), rebooted(0, .synchronized), rebooted(12)) == 0)
    }

    @Test("clocks that are not synchronized count nothing, even if they agree")
    func unsynchronized() {
        #expect(hours(rebooted(12), rebooted(12), rebooted(12)) == nil)
        #expect(hours(rebooted(12), rebooted(50), rebooted(99)) == nil)
        #expect(hours(rebooted(12), rebooted(12), of: 5) == nil)
        #expect(hours(rebooted(12), of: 1) == nil)
        #expect(hours(rebooted(12, .contradicted), rebooted(12, .contradicted)) == nil)
    }

    @Test("the earliest synchronized clock counts")
    func synchronized() {
        #expect(hours(rebooted(0), rebooted(12, .synchronized), rebooted(99, .synchronized)) == 12)
        #expect(hours(rebooted(0), rebooted(12, .synchronized, stoppedHoursEarlier: 1)) == nil)
    }

    @Test("a voter that has not rebooted limits the downtime")
    func limit() {
        #expect(hours(running(12), rebooted(12, .synchronized)) == 12)
        #expect(hours(running(1), rebooted(99, .synchronized), rebooted(99)) == 1)
        #expect(hours(running(0), rebooted(99, .synchronized)) == 0)
        #expect(hours(running(5), running(5)) == nil)
    }

    @Test("a missing voter is awaited if the others disagree, or only suppose a long downtime")
    func waiting() {
        #expect(DowntimeVote([rebooted(12), rebooted(0)], voterCount: 3).needsMoreBallots)
        #expect(DowntimeVote([rebooted(12), rebooted(12)], voterCount: 3).needsMoreBallots)
        #expect(!DowntimeVote([rebooted(0), rebooted(0)], voterCount: 3).needsMoreBallots)
        #expect(!DowntimeVote([running(12), rebooted(12)], voterCount: 3).needsMoreBallots)
        #expect(!DowntimeVote([rebooted(12), rebooted(0)], voterCount: 2).needsMoreBallots)
    }

    @Test("a voter whose link opens before its first tick is still awaited")
    func reportBeforeFirstTick() {
        let start = WallTime(milliseconds: 1_000_000)
        let voters = [NodeID(1), NodeID(2), NodeID(3)]
        var clocks = [99, 12, 12].map { (hours: Int64) in
            let claim = DowntimeClaim(lead: hours * Self.hour, basis: .synchronized)
            return PeerClocks(NodeClock(start, at: .zero, claim: claim))
        }
        func report(from index: Int) {
            var report = HealthReport()
            report.claim = clocks[index].claim
            clocks[0].record(report, of: voters[index])
        }
        for index in 0...1 { clocks[index].tick(now: .zero, wallTime: start) }
        for index in 1...2 { report(from: index) }
        #expect(clocks[0].delaysLeader(of: .system, voters: voters))

        clocks[2].tick(now: .zero, wallTime: start)
        report(from: 2)
        #expect(!clocks[0].delaysLeader(of: .system, voters: voters))
        #expect(clocks[0].clusterLead(among: voters) == 12 * Self.hour)
    }
}
