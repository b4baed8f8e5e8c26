import Base

/// Evidence that this node's data contradicts the other nodes'. The node then stops, and keeps its
/// data directory as it is: only an operator can tell which side has the data that matters.
package enum CopyConflict: Equatable, Sendable {
    /// A node that stores data has seen a later state of this node.
    case outdated(by: NodeID)
    /// The replica on `peer` has another entry at an index that is committed here.
    case forked(RangeID, index: UInt64, peer: NodeID)
}
