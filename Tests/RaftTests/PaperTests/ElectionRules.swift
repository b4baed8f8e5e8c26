import Raft
import Testing

/// Raft paper, sections 5.1, 5.2 and 5.4; thesis, sections 3.3, 3.4 and 3.6.
@Suite("Rules of elections")
struct ElectionRules {
    @Test("a server starts as a follower")
    func beginsAsFollower() {
        #expect(PaperReplica().node.role == .follower)
        #expect(PaperReplica().node.leader == .none)
    }

    @Test("a follower increments its term and requests votes after an election timeout")
    func startsElection() {
        let one = PaperReplica()
        for _ in 0..<one.node.electionTimeoutTicks - 1 { one.node.tick() }
        #expect(one.node.role == .follower)
        one.node.tick()
        #expect(one.node.role == .candidate)
        let ready = one.node.ready()
        #expect(ready.hardState == HardState(term: 2, vote: ReplicaID(1), commit: 2))
        #expect(ready.messages.map(\.kind) == [.vote, .vote])
        #expect(ready.messages.allSatisfy { $0.term == 2 && $0.index == 2 && $0.logTerm == 1 })
    }

    @Test("a follower remains a follower while it hears from the leader")
    func staysFollower() {
        let one = PaperReplica()
        for _ in 0..<20 {
            for _ in 0..<9 { one.node.tick() }
            one.node.receive(message(.heartbeat, 2, 1, term: 1))
        }
        #expect(one.node.role == .follower)
        #expect(one.node.leader == ReplicaID(2))
    }

    @Test("a server in any role that sees a higher term adopts it and becomes a follower")
    func takesOverHigherTerm() {
        for role in [RaftRole.follower, .candidate, .leader] {
            let group = PaperGroup()
            if role != .follower { group.play("campaign 1") }
            if role == .leader { group.play("stabilize") }
            #expect(group[1].role == role)
            group[1].receive(message(.appendResponse, 2, 1, term: 9))
            #expect(group[1].role == .follower && group[1].term == 9)
        }
    }

    @Test("a request with a stale term changes nothing")
    func refusesOldTerm() {
        let one = PaperReplica(term: 5)
        one.handle()
        one.node.receive(
            message(.append, 2, 1, term: 4, at: (1, 2), entries: entries([4], from: 3)))
        one.node.receive(message(.vote, 2, 1, term: 4, at: (4, 9)))
        #expect(one.node.lastEntry.index == 2 && one.node.leader == .none)
        #expect(!one.node.ready().messages.contains { !$0.isRejected })
    }

    @Test("a server votes for the first candidate in a term, and repeats that vote if asked again")
    func votesOnce() {
        let one = PaperReplica()
        for (candidate, isGranted) in [(2, true), (3, false), (2, true)] as [(UInt64, Bool)] {
            one.node.receive(message(.vote, candidate, 1, term: 2, at: (1, 2)))
            let response = one.node.ready().messages.last
            #expect(response?.to == ReplicaID(candidate) && response?.isRejected == !isGranted)
            one.node.advance()
        }
        #expect(one.node.ready().hardState == nil)
    }

    @Test("a vote is persisted before it is sent, so that a crash cannot cause a second vote")
    func remembersVote() {
        let one = PaperReplica { $0.hasAsynchronousStorage = true }
        one.node.receive(message(.vote, 2, 1, term: 2, at: (1, 2)))
        let ready = one.node.ready()
        #expect(ready.mustSync && ready.messages.map(\.kind) == [.storageAppend])
        #expect(ready.messages.first?.work?.responses.map(\.kind) == [.voteResponse])
        one.log.save(ready.hardState ?? HardState())
        var restarted = RaftNode(one.node.options, reading: one.log)
        restarted.receive(message(.vote, 3, 1, term: 2, at: (1, 2)))
        #expect(restarted.ready().messages.first?.work?.responses.first?.isRejected == true)
    }

    @Test(
        "a candidate wins with a majority of votes, and steps down when it can no longer win",
        arguments: [
            (1, [], RaftRole.leader), (3, [], .candidate), (3, [true], .leader),
            (3, [false], .candidate), (3, [false, false], .follower),
            (5, [true], .candidate), (5, [true, true], .leader), (5, [true, false], .candidate),
            (5, [false, false, false], .follower), (5, [true, false, false, true], .leader),
        ] as [(UInt64, [Bool], RaftRole)])
    func countsVotes(count: UInt64, votes: [Bool], role: RaftRole) {
        let one = PaperReplica(of: count)
        one.node.campaign()
        one.handle()
        for (position, isGranted) in votes.enumerated() {
            var vote = message(.voteResponse, UInt64(position + 2), 1, term: 2)
            vote.isRejected = !isGranted
            one.node.receive(vote)
        }
        #expect(one.node.role == role)
    }

    @Test("a duplicate vote is counted once")
    func countsVotersOnce() {
        let one = PaperReplica(of: 5)
        one.node.campaign()
        one.handle()
        for _ in 0..<3 { one.node.receive(message(.voteResponse, 2, 1, term: 2)) }
        #expect(one.node.role == .candidate)
    }

    @Test(
        "a candidate does not lead until its own vote is persisted, so it cannot lead a term twice")
    func ownVoteIsNeeded() {
        let one = PaperReplica { $0.hasAsynchronousStorage = true }
        one.node.campaign()
        let work = one.node.ready().messages.last?.work
        one.node.receive(message(.voteResponse, 2, 1, term: 2))
        one.node.receive(message(.voteResponse, 3, 1, term: 2))
        #expect(one.node.role == .candidate)
        for response in work?.responses ?? [] { one.node.complete(response) }
        #expect(one.node.role == .leader)
    }

    @Test("a candidate becomes a follower when it hears from the leader of its term")
    func candidateFollows() {
        for kind in [RaftMessageKind.append, .heartbeat] {
            let one = PaperReplica()
            one.node.campaign()
            one.node.receive(message(kind, 2, 1, term: 2, at: (1, 2)))
            #expect(
                one.node.role == .follower && one.node.leader == ReplicaID(2) && one.node.term == 2)
        }
    }

    @Test("a candidate that gets no responses retries in the next term")
    func triesAgain() {
        let one = PaperReplica()
        one.node.campaign()
        for _ in 0..<one.node.electionTimeoutTicks { one.node.tick() }
        #expect(one.node.role == .candidate && one.node.term == 3)
    }

    @Test("election timeouts are randomized from one to two base timeouts to avoid split votes")
    func randomTimeouts() {
        var drawn: Set<Int> = []
        let one = PaperReplica()
        for term in 2..<400 {
            one.node.receive(message(.heartbeat, 2, 1, term: UInt64(term)))
            drawn.insert(one.node.electionTimeoutTicks)
        }
        #expect(drawn == Set(10..<20))
    }

    @Test("a new leader sends an append to all followers immediately")
    func announcesItself() {
        let group = PaperGroup()
        group.play("campaign 1", "process-ready 1", "deliver-msgs 2", "process-ready 2")
        group.play("deliver-msgs 1", "process-ready 1")
        #expect(group[1].role == .leader)
        #expect(group.sent(.append).map(\.to) == [ReplicaID(2), ReplicaID(3)])
    }

    @Test(
        "a voter rejects a candidate whose log has an older last term or is shorter",
        arguments: [
            ([2], (2, 3), true), ([2], (2, 4), true), ([2], (3, 3), true), ([2, 2], (3, 3), true),
            ([2, 2], (2, 3), false), ([3], (2, 9), false), ([2], (1, 9), false),
        ] as [([UInt64], (term: UInt64, index: UInt64), Bool)])
    func comparesLogs(own: [UInt64], last: (term: UInt64, index: UInt64), isGranted: Bool) {
        let one = PaperReplica(own, term: 3)
        one.node.receive(message(.vote, 2, 1, term: 9, at: last))
        #expect(one.node.ready().messages.last?.isRejected == !isGranted)
    }

    @Test("with pre-vote, a partitioned server does not disrupt the leader")
    func preVote() {
        let group = PaperGroup.led(3, "prevote=true checkquorum=true")
        group.play("campaign 3", "stabilize")
        #expect(group[1].role == .leader && group[1].term == 1)
        #expect(group[3].term == 1)
    }
}
