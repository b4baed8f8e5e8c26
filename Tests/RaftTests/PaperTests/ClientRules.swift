import Raft
import Testing

/// Thesis, chapter 6: how clients find the leader, and how they read.
@Suite("Rules of clients and reads")
struct ClientRules {
    @Test("a follower forwards proposals to the leader, and drops them if it knows no leader")
    func passesOn() {
        let group = PaperGroup.led()
        #expect(group[2].propose([7]) == .passedOn)
        group.play("stabilize")
        #expect(group.log(3).last?.payload == [7])
        let one = PaperReplica()
        #expect(one.node.propose([7]) == .dropped)
    }

    @Test("a read gets the commit index at its arrival once a quorum has confirmed the leader")
    func readsWaitForQuorum() {
        let group = PaperGroup.led()
        group[1].read(77)
        let ready = group.handle(1)
        #expect(ready.readStates.isEmpty && ready.messages.map(\.kind) == [.heartbeat, .heartbeat])
        _ = group[1].propose([1])
        var response = message(.heartbeatResponse, 2, 1, term: 1)
        response.hint = ready.messages[0].hint
        group[1].receive(response)
        #expect(group[1].ready().readStates == [ReadState(index: 3, context: 77)])
    }

    @Test("one round of heartbeats serves all reads that arrived before it")
    func readsShareRounds() {
        let group = PaperGroup.led()
        for context in 1...3 { group[1].read(UInt64(context)) }
        let newest = group.handle(1).messages.map(\.hint).max()
        var response = message(.heartbeatResponse, 3, 1, term: 1)
        response.hint = newest ?? 0
        group[1].receive(response)
        #expect(group[1].ready().readStates.map(\.context) == [1, 2, 3])
    }

    @Test("an old heartbeat response does not confirm a newer read")
    func oldResponsesDoNotCount() {
        let group = PaperGroup.led()
        group[1].read(1)
        let first = group.handle(1).messages[0].hint
        group[1].read(2)
        var response = message(.heartbeatResponse, 2, 1, term: 1)
        response.hint = first
        group[1].receive(response)
        #expect(group[1].ready().readStates.map(\.context) == [1])
    }

    @Test("a new leader serves no read until it has committed an entry of its term")
    func newLeaderWaits() {
        let group = PaperGroup.led()
        group.play("campaign 2", "process-ready 2", "stabilize 3", "deliver-msgs 2")
        #expect(group[2].role == .leader && group[2].term == 2)
        group[2].read(5)
        #expect(!group.handle(2).messages.contains { $0.kind == .heartbeat })
        group[2].receive(message(.appendResponse, 3, 2, term: 2, at: (0, 4)))
        #expect(group[2].ready().messages.contains { $0.kind == .heartbeat && $0.hint > 0 })
    }

    @Test("a follower gets the read index from the leader and may serve the read itself")
    func followersRead() {
        let group = PaperGroup.led()
        group[3].read(9)
        group.play("log-level debug")
        #expect(group.play("stabilize").contains("ReadStates [{3 9}]"))
    }

    @Test("a leader with a lease serves reads immediately, except after its group was quiescent")
    func leases() {
        let options = "checkquorum=true read-only=lease-based quiescence=true"
        let group = PaperGroup.led(3, options)
        group[1].read(1)
        #expect(group.handle(1).readStates.count == 1)
        group.play("tick-heartbeat 1", "stabilize")
        #expect(group[1].isQuiescent && group[3].isQuiescent)
        group[1].read(2)
        let ready = group[1].ready()
        #expect(ready.readStates.isEmpty && ready.messages.map(\.kind) == [.heartbeat, .heartbeat])
    }

    @Test("a leader that does not hear from a quorum steps down, so that clients look for another")
    func leaderStepsDown() {
        let group = PaperGroup.led(3, "checkquorum=true")
        group.play("tick-election 1", "tick-election 1")
        #expect(group[1].role == .follower && group[1].leader == .none)
    }
}
