import Base

/// The replicated state of a shared group, besides its queue. It is empty for other records.
///
/// Owned by the record's `SessionExtras`. The members are bounded by `InboxLimits.groupMembersMax`,
/// and the taken entries by the queue.
struct GroupRecord {
    /// A QoS 2 message that is durably assigned to one member.
    struct Taken: Equatable {
        var sequence: UInt64
        var member: [UInt8]
        /// The member can have got the message only through its own queue.
        var isTransfer: Bool

        /// Stands for `isTransfer` among the entry's flags in the row. No group's entry has it.
        static var transferFlag: UInt8 { SessionQueue.Entry.fed }
    }

    /// The names of the members, sorted.
    private(set) var members: [[UInt8]] = []
    /// Sorted by sequence number.
    private(set) var taken: [Taken] = []
    var declared: DeclaredGroup?
    /// Set by `GroupPresenceCommand`.
    var hasConnectedMember = false

    var isEmpty: Bool { members.isEmpty && taken.isEmpty && declared == nil }

    // MARK: Members

    func hasMember(_ name: [UInt8]) -> Bool {
        let at = memberIndex(name)
        return at < members.count && members[at] == name
    }

    /// The name must not be that of a member.
    mutating func addMember(_ name: [UInt8]) { members.insert(name, at: memberIndex(name)) }

    /// Adds the member of a stored row. Rows are loaded in the order of their names.
    mutating func loadMember(_ name: [UInt8]) { members.append(name) }

    /// The name must be that of a member.
    mutating func removeMember(_ name: [UInt8]) { members.remove(at: memberIndex(name)) }

    /// Returns the index of a name in `members`, or the index at which to insert it.
    private func memberIndex(_ name: [UInt8]) -> Int {
        members.indices.partitionPoint { !members[$0].lexicographicallyPrecedes(name) }
    }

    // MARK: Taken entries

    func take(of sequence: UInt64) -> Taken? {
        let at = takenIndex(sequence)
        return at < taken.count && taken[at].sequence == sequence ? taken[at] : nil
    }

    /// The member that has taken an entry, unless it has left the group during a transfer.
    func taker(of sequence: UInt64) -> [UInt8]? {
        take(of: sequence).flatMap { !$0.isTransfer || hasMember($0.member) ? $0.member : nil }
    }

    /// Replaces an earlier take of the same entry.
    mutating func addTaken(_ one: Taken) {
        removeTaken(one.sequence)
        taken.insert(one, at: takenIndex(one.sequence))
    }

    mutating func removeTaken(_ sequence: UInt64) {
        let at = takenIndex(sequence)
        if at < taken.count, taken[at].sequence == sequence { taken.remove(at: at) }
    }

    /// Returns the index of an entry in `taken`, or the index at which to insert it.
    private func takenIndex(_ sequence: UInt64) -> Int {
        taken.indices.partitionPoint { taken[$0].sequence >= sequence }
    }
}
