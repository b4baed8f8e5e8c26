import Raft
import Testing

/// Thesis, chapter 10: which steps may run in parallel, and the limits on them.
@Suite("Rules of performance")
struct PerformanceRules {
    @Test(
        """
        the leader writes in parallel with followers, and commits before its own write if they \
        form a quorum
        """)
    func writesInParallel() {
        let group = PaperGroup.led(3, "async-storage-writes=true")
        group.play("propose 1 x", "process-ready 1")
        #expect(!group.sent(.append).isEmpty && !group.script.replicas[0].appendWork.isEmpty)
        group.play("stabilize 2 3", "deliver-msgs 1")
        #expect(group[1].committedIndex == 4 && group.log(1).last?.index == 3)
        // The leader does not apply entries that are not yet on its own disk.
        #expect(group[1].ready().committedEntries.isEmpty)
    }

    @Test("appends are pipelined without waiting for the previous response")
    func pipelines() {
        let group = PaperGroup.led()
        group.play("propose 1 x", "propose 1 y")
        let appends = group[1].ready().messages.filter { $0.to == ReplicaID(2) }
        #expect(appends.map(\.index) == [3, 4])
    }

    @Test("after a lost message the leader sends one append at a time")
    func probesAfterLoss() {
        let group = PaperGroup.led()
        group[1].reportUnreachable(ReplicaID(2))
        group.play("propose 1 x", "propose 1 y", "propose 1 z")
        let appends = group[1].ready().messages.filter { $0.to == ReplicaID(2) }
        #expect(appends.map(\.index) == [3])
    }

    @Test("appends in flight are limited in count and in bytes")
    func inflightIsBounded() {
        let limits: [(inout RaftOptions) -> Void] = [
            { $0.inflightCountMax = 2 }, { $0.inflightByteCountMax = 20 },
        ]
        for limit in limits {
            let one = PaperReplica(of: 2, limit)
            one.node.campaign()
            one.handle()
            one.node.receive(message(.voteResponse, 2, 1, term: 2))
            one.handle()
            one.node.receive(message(.appendResponse, 2, 1, term: 2, at: (0, 3)))
            for _ in 0..<5 { _ = one.node.propose([UInt8](repeating: 0, count: 10)) }
            let sent = one.handle().messages.filter { !$0.entries.isEmpty }
            #expect(sent.map(\.index) == [3, 4])
            one.node.receive(message(.appendResponse, 2, 1, term: 2, at: (0, 4)))
            #expect(one.node.ready().messages.contains { $0.entries.map(\.index).first == 6 })
        }
    }

    @Test("an append carries as many entries as fit, and at least one")
    func messagesAreBounded() {
        let one = PaperReplica([2, 2, 2, 2], of: 2) { $0.messageWeightMax = 14 }
        one.node.campaign()
        one.handle()
        one.node.receive(message(.voteResponse, 2, 1, term: 3))
        var rejection = message(.appendResponse, 2, 1, term: 3, at: (1, 6))
        rejection.isRejected = true
        rejection.hint = 2
        one.node.receive(rejection)
        let sent = one.node.ready().messages.filter { $0.kind == .append }.last
        #expect(sent?.index == 2 && sent?.entries.map(\.index) == [3, 4])
    }

    @Test("uncommitted bytes are limited, but entries without a payload are never rejected")
    func uncommittedIsBounded() {
        let one = PaperReplica { $0.uncommittedByteCountMax = 10 }
        one.node.campaign()
        one.handle()
        one.node.receive(message(.voteResponse, 2, 1, term: 2))
        #expect(one.node.propose([UInt8](repeating: 0, count: 50)) != .dropped)
        #expect(one.node.propose([1]) == .dropped)
        #expect(one.node.propose([]) != .dropped)
    }

    @Test("a large entry is accepted while small ones are uncommitted")
    func largeEntryIsTaken() {
        let one = PaperReplica { $0.uncommittedByteCountMax = 10 }
        one.node.campaign()
        one.handle()
        one.node.receive(message(.voteResponse, 2, 1, term: 2))
        #expect(one.node.propose([1]) != .dropped)
        #expect(one.node.propose([UInt8](repeating: 0, count: 50)) != .dropped)
        #expect(one.node.propose([1]) == .dropped)
    }
}
