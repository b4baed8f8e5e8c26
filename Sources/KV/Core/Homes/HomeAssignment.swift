import Base

/// Chooses the home workers of a node's replicas. The same rule applies at startup, in memory mode
/// and to a replica that arrives as a snapshot.
///
/// A replica goes to the worker with the fewest replicas of its store. Ties go to the worker with
/// the fewest replicas in all, and then to the lowest index. A temporary value, bounded by the
/// number of workers.
///
/// Invariant: if every replica was placed by `assign`, two workers differ by at most one replica of
/// each store.
package struct HomeAssignment {
    private var totals: [Int]
    private var counts: [StoreKind: [Int]] = [:]

    package init(workers: Int) { totals = Array(repeating: 0, count: max(workers, 1)) }

    /// Counts a replica that already has a home.
    package mutating func record(_ store: StoreKind, on worker: WorkerIndex) {
        let (index, workers) = (Int(worker.rawValue), totals.count)
        guard index < workers else { return }
        totals[index] += 1
        counts[store, default: Array(repeating: 0, count: workers)][index] += 1
    }

    /// Chooses the home of a new replica, and counts it.
    package mutating func assign(_ store: StoreKind) -> WorkerIndex {
        let ofStore = counts[store] ?? Array(repeating: 0, count: totals.count)
        let best = totals.indices.min {
            (ofStore[$0], totals[$0], $0) < (ofStore[$1], totals[$1], $1)
        }
        let worker = WorkerIndex(UInt16(best ?? 0))
        record(store, on: worker)
        return worker
    }

    /// Sorts the replicas of a starting node by ID, and writes each one's home to the `leader` of
    /// its descriptor.
    package static func spread(
        _ states: [AppliedState], on node: NodeID, workers: Int
    ) -> [AppliedState] {
        var assignment = HomeAssignment(workers: workers)
        return states.sorted { $0.descriptor.id < $1.descriptor.id }.map { state in
            var state = state
            state.descriptor.leader = WorkerAddress(
                node: node, worker: assignment.assign(state.descriptor.id.store))
            return state
        }
    }
}
