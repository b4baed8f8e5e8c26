import Base
import KV

/// Moves random replicas to other workers of their nodes, as a balancer does. Both simulators use
/// it.
package struct HomeMover {
    private var random: SeededRandom
    /// The number of moves that hosts have accepted.
    package private(set) var startedCount = 0

    package init(seed: UInt64) { random = SeededRandom(seed: seed) }

    /// Returns one of `count` workers, in about one of `interval` calls.
    package mutating func chooseWorker(of count: Int, every interval: Int) -> Int? {
        count > 0 && random.below(interval) == 0 ? random.below(count) : nil
    }

    /// Asks a host to move one of its replicas. Returns false if the host has none or refuses.
    @discardableResult
    package mutating func moveReplica(of host: RangeHost) -> Bool {
        guard host.workers > 1, let range = host.ranges.randomElement(using: &random) else {
            return false
        }
        let own = Int(host.address.worker.rawValue)
        let target = (own + 1 + random.below(host.workers - 1)) % host.workers
        guard host.moveHome(range.id, to: WorkerIndex(UInt16(target))) else { return false }
        startedCount += 1
        return true
    }
}
