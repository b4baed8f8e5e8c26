import Raft
import Testing

/// Thesis, section 3.10 and chapter 4.
@Suite("Rules of leadership transfer and of membership")
struct MembershipRules {
    @Test("a leadership transfer blocks proposals and waits until the transferee has the whole log")
    func transferWaits() {
        let group = PaperGroup.led()
        group.play("propose 1 x", "process-ready 1", "deliver-msgs drop=3")
        group.play("transfer-leadership from=1 to=3")
        #expect(group[1].propose([1]) == .dropped)
        #expect(!group.handle(1).messages.contains { $0.kind == .timeoutNow })
        group[1].receive(message(.appendResponse, 3, 1, term: 1, at: (0, 4)))
        #expect(group[1].ready().messages.last?.kind == .timeoutNow)
    }

    @Test("a transferee campaigns immediately even though the leader is alive")
    func transferWins() {
        let group = PaperGroup.led(3, "checkquorum=true prevote=true")
        group.play("transfer-leadership from=1 to=3", "stabilize")
        #expect(group[3].role == .leader && group[3].term == 2 && group[1].role == .follower)
    }

    @Test("a transfer that takes longer than an election timeout is aborted")
    func transferEnds() {
        let group = PaperGroup.led()
        group.play("transfer-leadership from=1 to=3", "process-ready 1", "deliver-msgs drop=3")
        #expect(group[1].propose([1]) == .dropped)
        group.play("tick-election 1")
        #expect(group[1].propose([1]) != .dropped)
    }

    @Test("a configuration change starts only after the previous one is applied")
    func oneChangeAtATime() {
        let group = PaperGroup.led()
        let first = ConfigurationChange([ReplicaChange(.addLearner, ReplicaID(4))])
        let second = ConfigurationChange([ReplicaChange(.addLearner, ReplicaID(5))])
        #expect(group[1].propose(first) == .appended(EntryID(term: 1, index: 4)))
        #expect(group[1].propose(second) == .ignored(EntryID(term: 1, index: 5)))
        group.play("stabilize")
        #expect(group[1].configuration.learners == ReplicaSet([ReplicaID(4)]))
        #expect(group[1].propose(second) == .appended(EntryID(term: 1, index: 6)))
    }

    @Test("a change that replaces more than one voter at once goes through a joint configuration")
    func simpleChangesAreSmall() {
        let group = GroupConfiguration(voters: [1, 2, 3].map(ReplicaID.init))
        let two = [4, 5].map { ReplicaChange(.addVoter, ReplicaID($0)) }
        #expect(throws: ConfigurationError.severalVotersAtOnce) { try group.changingOne(two) }
        let joint = try? group.applying(ConfigurationChange(two))
        #expect(joint?.voters.isJoint == true && joint?.leavesAutomatically == true)
    }

    @Test("an idle group leaves its joint configuration after a transfer of leadership has failed")
    func jointEndsAfterTransfer() {
        let group = PaperGroup.led()
        let two = [2, 3].map { ReplicaChange(.addLearner, ReplicaID($0)) }
        #expect(group[1].propose(ConfigurationChange(two)) != .dropped)
        group.play("transfer-leadership from=1 to=3", "stabilize 1 2", "deliver-msgs drop=3")
        #expect(group[1].configuration.voters.isJoint)
        group.play("tick-election 1", "stabilize 1 2")
        #expect(!group[1].configuration.voters.isJoint)
    }

    @Test("a learner receives the log, but neither counts towards the quorum nor campaigns")
    func learnersOnlyListen() {
        let group = PaperGroup.led(2)
        group.play("add-nodes 1", "propose-conf-change 1|l3", "stabilize")
        #expect(group[3].committedIndex == group[1].committedIndex)
        group.play("propose 1 x", "stabilize 1 3")
        #expect(group[3].lastEntry.index == 5 && group[1].committedIndex == 4)
        group.play("stabilize", "campaign 3")
        #expect(group[1].committedIndex == 5 && group[3].role == .follower)
    }

    @Test("a joint configuration needs majorities of both the old and the new voters")
    func jointMajorities() {
        let quorum = JointQuorum(
            incoming: ReplicaSet([1, 2, 3].map(ReplicaID.init)),
            outgoing: ReplicaSet([3, 4, 5].map(ReplicaID.init)))
        let sets: [([UInt64], VoteResult)] = [
            ([1, 2], .pending), ([1, 2, 3], .pending), ([3, 4], .pending), ([1, 3, 4], .won),
            ([1, 2, 4, 5], .won),
        ]
        for (voters, result) in sets {
            #expect(quorum.result { voters.contains($0.rawValue) ? true : nil } == result)
            let reached = quorum.quorumIndex { voters.contains($0.rawValue) ? 7 : 1 }
            #expect(reached == (result == .won ? 7 : 1))
        }
    }

    @Test("the leader leaves a joint configuration as soon as it is committed")
    func leavesJoint() {
        let group = PaperGroup.led(3)
        group.play("add-nodes 1", "propose-conf-change 1|v4 r3", "stabilize")
        #expect(group[1].configuration.description == "voters=(1 2 4)")
        #expect(group[4].configuration == group[1].configuration)
    }

    @Test("a removed leader steps down only when its removal is committed")
    func removedLeaderStepsDown() {
        let group = PaperGroup.led(3, "step-down-on-removal=true")
        group.play("propose-conf-change 1|r1", "process-ready 1")
        #expect(group[1].role == .leader)
        group.play("stabilize")
        #expect(group[1].role == .follower && group[1].leader == .none)
        #expect(group[2].configuration.description == "voters=(2 3)")
    }

    @Test(
        """
        a server that recently heard from the leader ignores vote requests, so removed servers \
        cannot disrupt it
        """)
    func ignoresDisturbers() {
        let group = PaperGroup.led(3, "checkquorum=true")
        group.play("campaign 3", "stabilize 3", "deliver-msgs 1 2")
        #expect(group[3].term == 2 && group[1].term == 1 && group[2].term == 1)
        #expect(group[1].role == .leader)
    }

    @Test("an invalid configuration change has no effect")
    func impossibleChange() {
        let one = PaperReplica()
        let before = one.node.configuration
        let all = [1, 2, 3].map { ReplicaChange(.remove, ReplicaID($0)) }
        #expect(throws: ConfigurationError.noVoterLeft) {
            try one.node.apply(ConfigurationChange(all))
        }
        #expect(throws: ConfigurationError.notJoint) { try one.node.apply(ConfigurationChange([])) }
        #expect(one.node.configuration == before)
    }
}
