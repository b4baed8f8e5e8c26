import Base
import Inbox
import Testing

@Suite("Runs of leases")
struct LeaseRunsTests {
    @Test(
        "only a large group that has just been fast gets runs",
        arguments: [(100, 8_000, 1, 9), (100, 800, 1, 0), (4, 8_000, 1, 0), (100, 8_000, 2, 0)])
    func length(members: Int, finished: Int, seconds: Int, left: Int) {
        var runs = LeaseRuns()
        for _ in 0..<finished { runs.recordFinished() }
        runs.advance(to: WallTime(milliseconds: UInt64(seconds) * 1_000))
        runs.recordLease(isSameMember: false, members: members)
        #expect(runs.left == left)
    }
}
