import Base

/// The node's limits, shared by all of its loops and replaced on reload.
package final class NodeLimitStore: Sendable {
    private let limits: Guarded<NodeLimits>
    /// A change counter. A loop reads it in each turn, and rereads the limits only when it has
    /// changed.
    private let changes = AtomicCells(count: 1)

    package init(_ limits: NodeLimits = NodeLimits()) {
        self.limits = Guarded(limits)
        changes.publish(0, 1)
    }

    package var epoch: UInt64 { changes.acquire(0) }
    package var current: NodeLimits { limits.withLock { $0 } }

    package func replace(with fresh: NodeLimits) {
        limits.withLock { $0 = fresh }
        changes.add(0, 1)
    }
}
