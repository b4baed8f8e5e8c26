import Raft
import Testing

@Suite("Deferred commit notices")
struct CommitNoticeRules {
    /// Commits `count` entries with deferred notices, one after the other. The first has index 4.
    private func group(deferring count: UInt64) -> PaperGroup {
        let group = PaperGroup.led()
        for _ in 0..<count {
            _ = group[1].proposeDeferringNotice([1])
            group.play("stabilize")
        }
        return group
    }

    @Test("the leader commits and applies without another message to the followers")
    func sendsNoNotice() {
        let group = PaperGroup.led()
        _ = group[1].proposeDeferringNotice([1])
        group.play("process-ready 1", "stabilize 2 3", "stabilize 1")
        #expect(group[1].appliedIndex == 4)
        #expect(group.sent(.append).isEmpty)
    }

    @Test("the next heartbeat announces the commit")
    func heartbeatAnnounces() {
        let group = group(deferring: 3)
        #expect(group[2].committedIndex == 3)
        group[1].tick()
        group.play("stabilize")
        #expect(group[2].appliedIndex == 6 && group[3].appliedIndex == 6)
    }

    @Test("an ordinary entry is announced at once, even if a deferred one follows it")
    func ordinaryEntryAnnounces() {
        let group = group(deferring: 3)
        _ = group[1].propose([2])
        _ = group[1].proposeDeferringNotice([3])
        group.play("stabilize")
        #expect(group[1].appliedIndex == 8)
        #expect(group[2].appliedIndex == 7 && group[3].appliedIndex == 7)
    }

    @Test("followers stay within a fixed number of entries without heartbeats")
    func lagIsBounded() {
        let group = group(deferring: 100)
        #expect(group[1].committedIndex == 103)
        #expect(103 - group[2].committedIndex <= RaftNode.deferredNoticesMax)
    }

    @Test("a new leader commits the entries whose notice it never received")
    func survivesLeaderChange() {
        let group = group(deferring: 3)
        group.play("campaign 2", "stabilize")
        #expect(group[2].role == .leader)
        #expect(group[1].appliedIndex == 7 && group[2].appliedIndex == 7)
    }
}
