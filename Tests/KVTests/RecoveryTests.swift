import Base
import KV
import Raft
import RangeSimulation
import TestKit
import Testing

/// Recovery of ranges that have permanently lost their quorum.
struct RecoveryTests {
    @Test(
        "recovered ranges keep all that a survivor had applied, even if recovery is interrupted",
        arguments: [[2, 1], [3, 2], [5, 2], [5, 3]], Seed.series(3))
    func recovers(counts: [Int], seed: Seed) {
        let failures = RecoverySimulation(nodes: counts[0], lost: counts[1], seed: seed.value).run()
        #expect(failures.isEmpty, "\(seed)")
    }

    @Test("keys without a surviving replica get one empty range", arguments: Seed.series(6))
    func lostEntirely(seed: Seed) {
        let failures = RecoverySimulation(nodes: 5, lost: 3, strands: true, seed: seed.value).run()
        #expect(failures.isEmpty, "\(seed)")
    }

    @Test("a replica from before a split covers no keys, and recovery waits if it may catch up")
    func staleReplica() {
        let whole = RangeMap.initialRanges(store: .inbox, count: 1, node: NodeID(1), workers: 1)
        var halves = RangeMap.initialRanges(store: .inbox, count: 2, node: NodeID(2), workers: 1)
        for index in halves.indices { halves[index].boundaryVersion = 2 }
        let upper = Coverage(replicas: whole + [halves[1]])
        #expect(upper.isSettled && upper.superseded == [whole[0].id])
        #expect(upper.gaps.map(\.name) == ["inbox keys from the first to 0x8000"])
        let lower = Coverage(replicas: whole + [halves[0]])
        #expect(!lower.isSettled && lower.superseded.isEmpty)
        #expect(lower.gaps.map(\.bounds) == [halves[1].bounds])
    }

    @Test("a store without any replica is reported as one gap")
    func lostStore() {
        let ranges = [StoreKind.system, .inbox, .retain].flatMap {
            RangeMap.initialRanges(store: $0, count: 2, node: NodeID(1), workers: 1)
        }
        let names = Coverage(replicas: ranges).gaps.map(\.name)
        #expect(names == ["dist keys from the first to the last"])
    }

    /// The view of one of five voters. The replica has applied entries of term 2.
    private func view(_ node: UInt64, applied: UInt64, _ ends: EntryID...) -> ReplicaView {
        var view = ReplicaView(
            range: .system, node: NodeID(node), replica: ReplicaID(node),
            members: GroupMembers(voters: (1...5).map { NodeID($0) }),
            applied: EntryID(term: 2, index: applied))
        view.termEnds = ends
        view.activity = .stands
        return view
    }

    @Test("the most up-to-date log is chosen, unless it lacks entries that another replica applied")
    func bestReplica() {
        let long = view(2, applied: 3, EntryID(term: 2, index: 12))
        let late = view(3, applied: 3, EntryID(term: 2, index: 5), EntryID(term: 3, index: 9))
        #expect(RangeSurvivors([view(1, applied: 5), long, late], lost: []).bestReplica == late)
        #expect(RangeSurvivors([view(1, applied: 6), long, late], lost: []).bestReplica == long)
    }

    @Test("recovery does not intervene in a range that can elect a leader")
    func election() {
        var views = [view(1, applied: 5), view(2, applied: 5), view(3, applied: 6)]
        #expect(!RangeSurvivors(views, lost: []).isStuck)
        #expect(RangeSurvivors(Array(views[1...]), lost: []).isStuck)
        views[2].activity = .follows
        #expect(RangeSurvivors(views, lost: []).isStuck)
    }

    @Test("a replica that knows a forced entry's term but lacks the entry does not campaign")
    func abstains() {
        var options = RaftOptions(id: ReplicaID(1))
        options.forcedTermLeap = 100
        for term in [101, 102] as [UInt64] {
            let log = MemoryLog(
                hardState: HardState(term: term, vote: .none, commit: 5),
                configuration: GroupConfiguration(voters: [options.id]),
                base: EntryID(term: 2, index: 5))
            var node = RaftNode(options, reading: log)
            node.campaign()
            let stands = node.role != .follower
            #expect(stands == (term == 101))
        }
    }
}
