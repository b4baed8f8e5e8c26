import Base
import KV

/// Starts the read barrier of a backup on every replica that believes it leads, whatever faults
/// are active. A barrier's index must include every entry that any leader had applied, and so may
/// have acknowledged, when the barrier started.
struct BarrierCheck {
    private struct Open {
        let node: SimulatedNode
        let host: RangeHost
        let start: [UInt8]
        let barrier: ReadBarrier
        let indexMin: UInt64
    }

    private static let stepsBetweenStarts = 200

    private var open: [Open] = []
    private(set) var faults: [String] = []

    mutating func look(at net: ClusterNet) {
        if net.step % Self.stepsBetweenStarts == 0 { start(net) }
        open = open.filter { one in
            guard one.node.process?.workers.contains(where: { $0.host === one.host }) == true,
                case .advanced(let barrier) = one.host.advance(
                    one.barrier, of: ClusterNet.store, at: one.start)
            else { return false }
            guard let index = barrier.index else { return true }
            if index < one.indexMin {
                faults.append("a backup of \(barrier.range) ends at \(index) < \(one.indexMin)")
            }
            return false
        }
    }

    private mutating func start(_ net: ClusterNet) {
        let leaders = net.alive.flatMap { node in
            (node.process?.workers ?? []).flatMap { worker in
                worker.host.states.filter { $0.descriptor.leader == worker.address }
                    .map { (node: node, host: worker.host, state: $0) }
            }
        }
        for (node, host, state) in leaders {
            let start = state.descriptor.bounds.start
            guard case .advanced(let barrier) = host.advance(nil, of: ClusterNet.store, at: start)
            else { continue }
            let applied = leaders.map(\.state).filter { $0.descriptor.id == barrier.range }
            let indexMin = applied.map(\.logIndex).max() ?? 0
            open.append(
                Open(node: node, host: host, start: start, barrier: barrier, indexMin: indexMin))
        }
    }
}
