import Base

/// Stops a node that is leaving its cluster, once other nodes have taken over the votes of all its
/// workers and the node registry records that it has left.
///
/// ```
///   each worker: has no votes left --pass--> the last one proposes RosterCommand.left
///   registry: the node has left    --end---> the node stops; it is removed once fenced
/// ```
final class Departure: Sendable {
    private let passed = AtomicCells(count: 1)
    private let ended = AtomicCells(count: 1)
    private let workers: Int
    private let endNode: @Sendable () -> Void

    init(workers: Int, _ endNode: @escaping @Sendable () -> Void) {
        self.workers = workers
        self.endNode = endNode
    }

    /// Called once by each worker. Returns true for the last one.
    func pass() -> Bool { passed.add(0, 1) + 1 == UInt64(workers) }

    /// Stops the node, once. Every worker calls this for each registry update that shows the node
    /// has left.
    func end() { if ended.add(0, 1) == 0 { endNode() } }
}
