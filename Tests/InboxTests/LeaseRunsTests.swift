import Base
import Inbox
import Testing

@Suite("Runs of leases")
struct LeaseRunsTests {
    @Test(
        "only a group that has just been fast gets runs",
        arguments: [
            (100, 8_000, 1, 9), (100, 800, 1, 0), (4, 8_000, 1, 14), (4, 800, 1, 0),
            (100, 8_000, 2, 0),
        ])
    func length(members: Int, finished: Int, seconds: Int, left: Int) {
        var runs = LeaseRuns()
        for _ in 0..<finished { runs.recordFinished() }
        _ = runs.advance(to: WallTime(milliseconds: UInt64(seconds) * 1_000))
        runs.recordLease(isSameMember: false, members: members, memberRate: finished / members)
        #expect(runs.left == left)
    }

    @Test("a slow member of a fast group gets short runs", arguments: [(0, 0), (100, 0), (640, 9)])
    func slowMember(rate: Int, left: Int) {
        var runs = LeaseRuns()
        for _ in 0..<8_000 { runs.recordFinished() }
        _ = runs.advance(to: WallTime(milliseconds: 1_000))
        runs.recordLease(isSameMember: false, members: 2, memberRate: rate)
        #expect(runs.left == left)
    }
}
