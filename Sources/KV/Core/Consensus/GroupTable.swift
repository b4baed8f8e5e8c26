import Base

/// The Raft groups of a node, by range and in range order, so that a tick need not sort them.
///
/// Owned by a `ConsensusMachine`. Bounded by the replicas on the node. Invariant: `values` holds
/// exactly the groups of `byRange`, sorted by range.
struct GroupTable {
    private var byRange: [RangeID: RangeGroup] = [:]
    private(set) var values: [RangeGroup] = []

    var count: Int { values.count }

    subscript(range: RangeID) -> RangeGroup? {
        get { byRange[range] }
        set {
            let position = values.firstIndex { !($0.range < range) } ?? values.count
            if byRange[range] != nil { values.remove(at: position) }
            if let newValue { values.insert(newValue, at: position) }
            byRange[range] = newValue
        }
    }
}
