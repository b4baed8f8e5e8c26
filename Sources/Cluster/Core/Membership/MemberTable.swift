import Base

/// The local state for one member.
struct MemberRecord {
    var memberUpdate: MemberUpdate
    /// When the member entered its current state, by the local clock.
    var since: Instant
    /// Set while the member is suspect.
    var suspicion: Suspicion?
    var metadata: NodeMetadata

    var node: NodeID { memberUpdate.node }
    var state: MemberState { memberUpdate.state }

    var member: Member {
        Member(
            node: node, epoch: memberUpdate.epoch, state: state, address: memberUpdate.address,
            versions: memberUpdate.versions, metadata: metadata.present)
    }
}

/// All known members, including this node, sorted by ID.
///
/// A sorted array keeps the order deterministic, so the same events always produce the same table.
/// Insertions and removals are rare. Bounded by `MembershipLimits.membersMax`.
struct MemberTable {
    private(set) var records: [MemberRecord] = []
    /// The number of members that are alive or suspect.
    private(set) var presentCount = 0
    private(set) var suspectCount = 0

    var count: Int { records.count }

    subscript(index: Int) -> MemberRecord { records[index] }

    /// Returns the index of the node's record, or the index at which it would be inserted.
    private func sortedIndex(of node: NodeID) -> Int {
        records.indices.partitionPoint { records[$0].memberUpdate.node >= node }
    }

    func index(of node: NodeID) -> Int? {
        let position = sortedIndex(of: node)
        return position < records.count && records[position].node == node ? position : nil
    }

    func find(_ node: NodeID) -> MemberRecord? { index(of: node).map { records[$0] } }

    /// Inserts a record and returns its index, or nil if the table is full.
    mutating func insert(_ record: MemberRecord) -> Int? {
        guard records.count < MembershipLimits.membersMax else { return nil }
        let position = sortedIndex(of: record.node)
        records.insert(record, at: position)
        note(record.state, 1)
        return position
    }

    /// Modifies a record in place. `body` must not change the record's node ID.
    mutating func change<R>(_ index: Int, _ body: (inout MemberRecord) -> R) -> R {
        note(records[index].state, -1)
        defer { note(records[index].state, 1) }
        return body(&records[index])
    }

    private mutating func note(_ state: MemberState, _ step: Int) {
        if state.isPresent { presentCount += step }
        if state == .suspect { suspectCount += step }
    }

    mutating func removeAll(where isOver: (MemberRecord) -> Bool) {
        let count = records.count
        records.removeAll { isOver($0) }
        guard records.count != count else { return }
        (presentCount, suspectCount) = (0, 0)
        for record in records { note(record.state, 1) }
    }

    /// Returns up to `count` distinct random members that `isWanted` accepts.
    func pick(
        _ count: Int, _ random: inout SeededRandom, where isWanted: (MemberRecord) -> Bool
    ) -> [MemberRecord] {
        var picked: [MemberRecord] = []
        guard count > 0, !records.isEmpty else { return picked }
        // In a large table, try a few random draws first. Otherwise, or if they fail, filter the
        // whole table.
        for _ in 0..<(records.count > 32 ? 8 * count : 0) where picked.count < count {
            let record = records[random.below(records.count)]
            if isWanted(record), !picked.contains(where: { $0.node == record.node }) {
                picked.append(record)
            }
        }
        if picked.count == count { return picked }
        var rest = records.filter { record in
            isWanted(record) && !picked.contains { $0.node == record.node }
        }
        while picked.count < count, !rest.isEmpty {
            picked.append(rest.remove(at: random.below(rest.count)))
        }
        return picked
    }
}

/// The order in which members are probed (SWIM, section 4.3). Each member is probed once per round,
/// and the order is shuffled for every round, so a failed member is probed within two rounds.
struct ProbeRing {
    private var nodes: [NodeID] = []
    private var position = 0

    /// Inserts a new member at a random position in the current round.
    mutating func insert(_ node: NodeID, _ random: inout SeededRandom) {
        let slot = random.below(nodes.count + 1)
        nodes.insert(node, at: slot)
        if slot < position { position += 1 }
    }

    mutating func remove(_ node: NodeID) {
        guard let slot = nodes.firstIndex(of: node) else { return }
        nodes.remove(at: slot)
        if slot < position { position -= 1 }
    }

    mutating func next(_ random: inout SeededRandom) -> NodeID? {
        if position >= nodes.count {
            nodes.shuffle(using: &random)
            position = 0
        }
        guard position < nodes.count else { return nil }
        position += 1
        return nodes[position - 1]
    }
}
