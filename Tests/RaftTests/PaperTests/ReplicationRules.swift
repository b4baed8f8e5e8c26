import Raft
import Testing

/// Raft paper, sections 5.3 to 5.5 and 7; thesis, sections 3.5 to 3.8.
@Suite("Rules of replication")
struct ReplicationRules {
    @Test("the leader appends a command and sends it to all followers in parallel")
    func replicates() {
        let group = PaperGroup.led()
        group.play("propose 1 x")
        let ready = group[1].ready()
        #expect(ready.entries.map(\.index) == [4])
        #expect(ready.messages.map(\.to) == [ReplicaID(2), ReplicaID(3)])
        #expect(ready.messages.allSatisfy { $0.index == 3 && $0.logTerm == 1 })
        #expect(ready.messages.allSatisfy { $0.entries == ready.entries })
    }

    @Test(
        "an entry is committed once a majority has it",
        arguments: [(3, 1), (5, 2), (7, 3)] as [(Int, Int)])
    func commitsWithMajority(count: Int, needed: Int) {
        let group = PaperGroup.led(count)
        group.play("propose 1 x", "process-ready 1")
        for follower in 2...needed + 1 {
            #expect(group[1].committedIndex == 3)
            group[1].receive(
                RaftMessage(
                    .appendResponse, to: ReplicaID(1), from: ReplicaID(UInt64(follower)), term: 1,
                    index: 4))
        }
        #expect(group[1].committedIndex == 4)
    }

    @Test("committing an entry commits all earlier ones, including those of earlier leaders")
    func commitsPredecessors() {
        let one = PaperReplica([2, 2], term: 2)
        one.node.campaign()
        one.handle()
        one.node.receive(message(.voteResponse, 2, 1, term: 3))
        one.handle()
        one.node.receive(message(.appendResponse, 2, 1, term: 3, at: (0, 5)))
        #expect(one.node.committedIndex == 5)
        #expect(one.node.ready().committedEntries.map(\.index) == [3, 4, 5])
    }

    @Test("a leader does not commit entries of earlier terms by counting replicas")
    func ignoresOldTerms() {
        let one = PaperReplica([2, 2], term: 2)
        one.node.campaign()
        one.handle()
        one.node.receive(message(.voteResponse, 2, 1, term: 3))
        one.node.receive(message(.appendResponse, 2, 1, term: 3, at: (0, 4)))
        one.node.receive(message(.appendResponse, 3, 1, term: 3, at: (0, 4)))
        #expect(one.node.role == .leader && one.node.committedIndex == 2)
    }

    @Test("followers learn the commit index from appends and apply entries in order")
    func followersApply() {
        let one = PaperReplica()
        one.node.receive(
            message(.append, 2, 1, term: 1, at: (1, 2), entries: entries([1, 1, 1], from: 3)))
        #expect(one.node.committedIndex == 2)
        one.node.receive(message(.append, 2, 1, term: 1, at: (1, 5), commit: 4))
        #expect(one.node.ready().committedEntries.map(\.index) == [3, 4])
    }

    @Test(
        "a follower commits only up to the last entry known to match the leader's",
        arguments: [(5, [1], 3), (3, [1, 1], 3), (9, [], 2)] as [(UInt64, [UInt64], UInt64)])
    func commitIsBounded(commit: UInt64, sent: [UInt64], committed: UInt64) {
        let one = PaperReplica([1, 1, 1])
        one.node.receive(
            message(
                .append, 2, 1, term: 1, at: (1, 2), entries: entries(sent, from: 3),
                commit: commit))
        #expect(one.node.committedIndex == committed)
    }

    @Test("a follower rejects entries if it lacks the preceding entry")
    func checksPredecessor() {
        for previous in [(1, 6), (2, 4)] as [(UInt64, UInt64)] {
            let one = PaperReplica([1, 1])
            one.node.receive(
                message(
                    .append, 2, 1, term: 3, at: previous, entries: entries([3], from: 9)))
            let last = (previous.0, previous.1)
            one.node.receive(
                message(
                    .append, 2, 1, term: 3, at: last, entries: entries([3], from: last.1 + 1)))
            #expect(one.node.lastEntry == EntryID(term: 1, index: 4))
            #expect(one.node.ready().messages.last?.isRejected == true)
        }
    }

    @Test(
        "a conflicting entry and all later ones are deleted, and other entries are kept",
        arguments: [
            ([1, 1, 1], 2, [2], [2]), ([1, 1, 1], 3, [2, 2], [1, 2, 2]),
            ([1, 1, 1], 2, [1], [1, 1, 1]), ([1, 1, 1], 2, [1, 1, 1, 1], [1, 1, 1, 1]),
            ([1, 2, 2], 2, [1, 3], [1, 3]), ([], 2, [1, 2], [1, 2]),
        ] as [([UInt64], UInt64, [UInt64], [UInt64])])
    func resolvesConflicts(own: [UInt64], at: UInt64, sent: [UInt64], result: [UInt64]) {
        let one = PaperReplica(own, term: 2)
        one.node.receive(
            message(.append, 2, 1, term: 3, at: (1, at), entries: entries(sent, from: at + 1)))
        let ready = one.node.ready()
        one.log.append(ready.entries)
        one.node.advance()
        let terms = (3..<one.node.lastEntry.index + 1).map { try? one.log.term(at: $0) }
        #expect(terms == result.map(Optional.some))
    }

    @Test("a duplicate append changes nothing")
    func isIdempotent() {
        let one = PaperReplica()
        let append = message(
            .append, 2, 1, term: 1, at: (1, 2), entries: entries([1, 1], from: 3))
        one.node.receive(append)
        let before = one.handle()
        one.node.receive(append)
        let after = one.node.ready()
        #expect(after.entries.isEmpty && after.messages == before.messages)
    }

    @Test("entries are on disk before they are acknowledged")
    func persistsFirst() {
        let one = PaperReplica { $0.hasAsynchronousStorage = true }
        one.node.receive(
            message(.append, 2, 1, term: 1, at: (1, 2), entries: entries([1], from: 3)))
        let ready = one.node.ready()
        #expect(ready.mustSync && ready.messages.map(\.to) == [.appendThread])
        let responses = ready.messages.first?.work?.responses.map(\.kind)
        #expect(responses == [.appendResponse, .storageAppendResponse])
    }

    @Test("a leader only ever appends to its own log")
    func leaderAppendsOnly() {
        let group = PaperGroup.led()
        group.play("propose 1 x", "stabilize")
        let before = group.log(1)
        group[1].receive(
            message(.append, 2, 1, term: 1, at: (1, 2), entries: entries([1], from: 3)))
        group.play("propose 1 y", "stabilize")
        #expect(Array(group.log(1).prefix(before.count)) == before)
    }

    @Test("a leader repairs every follower's log with one probe per conflicting term")
    func repairsLogs() {
        let group = PaperGroup()
        group.script.replicas[0].log.append(entries([2, 5, 5, 5, 5], from: 3))
        group.script.replicas[1].log.append(entries([2, 3, 3, 3, 4, 4, 4], from: 3))
        for (replica, term) in zip(group.script.replicas, [5, 4, 4] as [UInt64]) {
            replica.log.save(HardState(term: term, commit: 2))
            replica.node = RaftNode(replica.node.options, reading: replica.log)
        }
        group.play("campaign 1", "stabilize")
        #expect(group[1].role == .leader && group.terms(1) == [2, 5, 5, 5, 5, 6])
        #expect(group.terms(2) == group.terms(1) && group.terms(3) == group.terms(1))
    }

    @Test("a follower that needs compacted entries gets a snapshot and continues after it")
    func sendsSnapshot() {
        let group = PaperGroup.led()
        group.play("propose 1 x", "stabilize 1 2", "deliver-msgs drop=3", "compact 1 4")
        group.play("tick-heartbeat 1", "stabilize", "propose 1 y", "stabilize")
        #expect(group[3].committedIndex == 5 && group.script.replicas[2].log.base.index == 4)
        #expect(group.script.replicas[2].history.last?.last.index == 5)
    }

    @Test("a snapshot of entries that a follower already has does not discard later entries")
    func keepsLogBehindSnapshot() {
        let one = PaperReplica([1, 1, 1])
        var snapshot = RaftMessage(.snapshot, to: ReplicaID(1), from: ReplicaID(2), term: 1)
        snapshot.snapshot = RaftSnapshot(
            last: EntryID(term: 1, index: 4), configuration: one.node.configuration)
        one.node.receive(snapshot)
        #expect(one.node.lastEntry.index == 5 && one.node.committedIndex == 4)
        #expect(one.node.ready().snapshot == nil)
    }
}
