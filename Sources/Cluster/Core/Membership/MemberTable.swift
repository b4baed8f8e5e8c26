import Base

/// What a node knows of one member.
struct MemberRecord {
    var memberUpdate: MemberUpdate
    /// When it came to its state, by this node's clock.
    var since: Instant
    /// While it is suspect.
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

/// Every member that a node knows, itself included, ascending by id.
///
/// An array in order, so that every run of the same events finds the same members at the same
/// places; members come and go rarely. Limit: `MembershipLimits.membersMax`.
struct MemberTable {
    private(set) var records: [MemberRecord] = []
    /// Members that are alive or suspect.
    private(set) var presentCount = 0
    private(set) var suspectCount = 0

    var count: Int { records.count }

    subscript(index: Int) -> MemberRecord { records[index] }

    /// Where the node's record is, or would be.
    private func sortedIndex(of node: NodeID) -> Int {
        var low = 0
        var high = records.count
        while low < high {
            let middle = (low + high) / 2
            if records[middle].memberUpdate.node < node { low = middle + 1 } else { high = middle }
        }
        return low
    }

    func index(of node: NodeID) -> Int? {
        let position = sortedIndex(of: node)
        return position < records.count && records[position].node == node ? position : nil
    }

    func find(_ node: NodeID) -> MemberRecord? { index(of: node).map { records[$0] } }

    /// Nil if the table is full.
    mutating func insert(_ record: MemberRecord) -> Int? {
        guard records.count < MembershipLimits.membersMax else { return nil }
        let position = sortedIndex(of: record.node)
        records.insert(record, at: position)
        note(record.state, 1)
        return position
    }

    /// Changes a record in place; its node stays the same.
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

    /// Up to `count` different members by chance that `isWanted` accepts.
    func pick(
        _ count: Int, _ random: inout SeededRandom, where isWanted: (MemberRecord) -> Bool
    ) -> [MemberRecord] {
        var picked: [MemberRecord] = []
        guard count > 0, !records.isEmpty else { return picked }
        // In a large table a few draws are enough; in a small one every member is looked at.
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

/// The order in which members are pinged (SWIM, section 4.3): each once in a round, in a new order
/// every round, so that a member that has failed is found after two rounds at the latest.
struct ProbeRing {
    private var nodes: [NodeID] = []
    private var position = 0

    /// A new member comes somewhere into the present round.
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
