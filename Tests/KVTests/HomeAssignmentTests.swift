import Base
import KV
import Testing

/// The rule that spreads a node's replicas over its workers.
struct HomeAssignmentTests {
    @Test("each store, and all stores together, are spread evenly", arguments: [1, 3, 8, 32])
    func spreadsEvenly(workers: Int) {
        let states = StoreKind.allCases.flatMap {
            RangeMap.initialRanges(store: $0, count: 5, node: NodeID(1), workers: 1)
        }.map { AppliedState($0) }
        let homes = HomeAssignment.spread(states, on: NodeID(1), workers: workers).map(\.descriptor)
        for group in StoreKind.allCases.map({ store in homes.filter { $0.id.store == store } })
            + [homes]
        {
            let counts = (0..<workers).map { worker in
                group.count { $0.leader?.worker == WorkerIndex(UInt16(worker)) }
            }
            #expect(counts.reduce(0, +) == group.count)
            #expect((counts.max() ?? 0) - (counts.min() ?? 0) <= 1, "\(counts)")
        }
    }

    @Test("a new replica avoids a worker that has one of its store, even a less loaded worker")
    func prefersOtherStore() {
        var assignment = HomeAssignment(workers: 2)
        assignment.record(.inbox, on: WorkerIndex(0))
        for _ in 0..<3 { assignment.record(.retain, on: WorkerIndex(1)) }
        #expect(assignment.assign(.inbox) == WorkerIndex(1))
        #expect(assignment.assign(.dist) == WorkerIndex(0))
    }

    @Test("a joining node spreads replicas that are installed at the same time")
    func spreadsOnJoining() throws {
        let net = try HomeNet(nodes: 2, voters: 1, ranges: 3)
        let joiner = net.nodes[1]
        net.holds = { $0.kind == .snapshotReady }
        for worker in net.nodes[0].workers {
            for range in worker.host.ranges {
                #expect(worker.host.replicate(range.id, on: [NodeID(1)], learners: [joiner.id]))
            }
        }
        #expect(
            net.run {
                joiner.consensus?.machine.snapshotMoments.count { $0 == .waitingToInstall } == 3
            })
        net.holds = { _ in false }
        #expect(net.run { joiner.workers.flatMap(\.host.ranges).count == 3 })
        #expect(joiner.workers.map(\.host.ranges.count) == [1, 1, 1])
    }
}
