import Base

/// Decides when this node attaches to one partition. Every node decides for itself, from the owner
/// that the queue's range reports. Safety does not depend on it: attaching fences the old owner.
///
/// | The partition has | This node attaches after |
/// |---|---|
/// | no owner | one step for each node that ranks higher |
/// | an owner that is drained or leaving | the same, and that owner's time to stop |
/// | an owner that ranks lower or cannot run the connector | one step more, if this node can |
package struct OwnerElection {
    /// The node that is attached, and whether it can run the connector and reach its destination.
    package typealias Owner = (node: NodeID, isAble: Bool)

    private let queue: [UInt8]
    private let node: NodeID
    /// Since when this node has had a reason to replace this owner.
    private var waiting: (owner: NodeID?, since: Instant)?

    package init(queue: [UInt8], node: NodeID) {
        self.queue = queue
        self.node = node
    }

    /// Orders the nodes by rendezvous hash, so that a change of nodes moves few partitions.
    package func rank(_ candidates: [NodeID]) -> [NodeID] {
        candidates.map { candidate in
            let bytes = withUnsafeBytes(of: candidate.rawValue.bigEndian) { queue + $0 }
            return (BucketHash.hash(bytes), candidate)
        }.sorted { $0 > $1 }.map(\.1)
    }

    /// Called while this node does not run the partition.
    package mutating func shouldAttach(
        _ owner: Owner?, among candidates: [NodeID], now: Instant, isAble: () -> Bool
    ) -> Bool {
        let since = waiting.take().flatMap { $0.owner == owner?.node ? $0.since : nil } ?? now
        guard let delay = delay(owner, rank(candidates), isAble) else { return false }
        if now - since >= delay { return true }
        waiting = (owner?.node, since)
        return false
    }

    private func delay(_ owner: Owner?, _ ranking: [NodeID], _ isAble: () -> Bool) -> Duration? {
        guard let rank = ranking.firstIndex(of: node) else { return nil }
        let turn = SinkLimits.takeoverStep * rank
        guard let owner else { return turn }
        if owner.node == node { return .zero }
        guard let ownerRank = ranking.firstIndex(of: owner.node) else {
            return turn + SinkLimits.stopTime + SinkLimits.reviewInterval
        }
        guard rank < ownerRank || !owner.isAble, isAble() else { return nil }
        return turn + SinkLimits.takeoverStep
    }
}
