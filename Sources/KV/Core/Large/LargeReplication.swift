import Base

/// The cluster loop's work on large entries: see `ConsensusMachine+LargeEntries`.
///
/// Owned by a `ConsensusMachine`. It has at most one transfer for each range, and one read of the
/// log for each node.
struct LargeReplication {
    var intake: LargeIntake<Void>
    /// The groups that have bodies in memory.
    private(set) var residents: [RangeGroup] = []
    private var reads: [NodeID: LargeWanted] = [:]

    init(on node: NodeID) { intake = LargeIntake(.replicas, on: node) }

    mutating func addResident(_ group: RangeGroup) {
        if !residents.contains(where: { $0 === group }) { residents.append(group) }
    }

    mutating func removeFormerResidents() {
        residents.removeAll { $0.isClosed || !$0.bodies.hasResident }
    }

    /// Returns false if a read for that node is running.
    mutating func beginRead(_ wanted: LargeWanted, for node: NodeID) -> Bool {
        guard reads[node] == nil else { return false }
        reads[node] = wanted
        return true
    }

    mutating func endRead(for node: NodeID) -> LargeWanted? { reads.removeValue(forKey: node) }
}
