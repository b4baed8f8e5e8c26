import Base

/// The cluster loop's work on large entries: see `ConsensusMachine+LargeEntries`.
///
/// Owned by a `ConsensusMachine`. `HeldAppends` bounds the transfers of each range, and a window
/// bounds the reads of the log for each node.
struct LargeReplication {
    /// A read of the log, and its result once it has one.
    typealias Read = (wanted: LargeWanted, bytes: [UInt8]?)

    private static var readsMax: Int { 64 }

    var intake: LargeIntake<Void>
    /// The groups that have bodies in memory.
    private(set) var residents: [RangeGroup] = []
    /// For each node, its reads in order, and how many of them are done.
    private var reads: [NodeID: (list: [Read], doneCount: Int)] = [:]

    init(on node: NodeID) { intake = LargeIntake(.replicas, on: node) }

    mutating func addResident(_ group: RangeGroup) {
        if !residents.contains(where: { $0 === group }) { residents.append(group) }
    }

    mutating func removeFormerResidents() {
        residents.removeAll { $0.isClosed || !$0.bodies.hasResident }
    }

    /// Returns false if that read is running, or too many are.
    mutating func beginRead(_ wanted: LargeWanted, for node: NodeID) -> Bool {
        let running = reads[node]?.list ?? []
        guard running.count < Self.readsMax, !running.contains(where: { $0.wanted == wanted }),
            running.reduce(0, { $0 + $1.wanted.count }) < LargeWanted.windowBytesMax
        else { return false }
        reads[node, default: ([], 0)].list.append((wanted, nil))
        return true
    }

    /// Takes the result of a node's oldest read. Returns all results together with the last,
    /// because a link drops a block while it is still sending a large one.
    mutating func endRead(for node: NodeID, bytes: [UInt8]?) -> [Read] {
        guard var running = reads.removeValue(forKey: node) else { return [] }
        running.list[running.doneCount].bytes = bytes
        running.doneCount += 1
        guard running.doneCount < running.list.count else { return running.list }
        reads[node] = running
        return []
    }
}
