import Base
import Inbox
import KV

/// What a worker must know about the end of a connection before it publishes the will.
///
/// A fenced node may still have publishes in flight. A worker refuses them once it has the node
/// registry with the fence (`FencedMail`), so that registry is sent ahead of the node's wills.
/// Owned by one worker.
struct WillDispatch {
    private let startedAt: WallTime
    /// The newest fenced epoch of each node that this worker has told the others about.
    private var announced: [NodeID: LivenessEpoch] = [:]

    init(startedAt: WallTime) { self.startedAt = startedAt }

    /// Returns false if the will must wait, because this worker has not heard of the fence itself.
    mutating func announceFence(
        of node: NodeID, _ cause: WillCause, _ host: RangeHost, _ sendBuffer: SendBuffer
    ) -> Bool {
        guard let epoch = cause.lostEpoch, host.isClustered else { return true }
        let registry = host.nodeRegistry
        guard host.isKnown, !registry.isAlive(node, epoch) else { return false }
        if let known = announced[node], known >= epoch { return true }
        announced[node] = epoch
        let alive = registry.alive
        for peer in sendBuffer.blocks.map(\.address)
        where peer != host.address && peer.worker != .consensus && alive.contains(peer.node) {
            sendBuffer.send(.nodeRegistry, to: peer) { registry.encode(into: &$0) }
        }
        return true
    }

    /// When the connection ended, or the last time at which its lost node was known to be alive.
    /// A node without a cluster has no such record, but fences its last epoch before it serves.
    func endTime(on node: NodeID?, _ cause: WillCause, _ host: RangeHost, now: WallTime) -> WallTime
    {
        guard let epoch = cause.lostEpoch else { return cause.closedAt ?? now }
        // A will that was stored before `ClusterVersion.isolation` does not name its node.
        let lost = host.nodeRegistry.nodes.filter { $0 == node || node == nil && $1.ended == epoch }
        guard host.isClustered, let endedAt = lost.values.map({ $0.endTime(of: epoch) }).max(),
            endedAt != .zero
        else { return cause.fencedAt ?? startedAt }
        return endedAt
    }
}
