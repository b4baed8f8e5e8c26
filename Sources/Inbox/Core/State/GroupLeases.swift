import Base
import KV

/// The online members of a shared group and the entries leased to them. This state exists only on
/// the leader and is not replicated.
final class GroupLeases {
    /// A member that is online.
    struct Member {
        /// The name under which the member joined.
        let name: [UInt8]
        let address: WorkerAddress
        /// The token of the member's connection, unique within its worker.
        let token: UInt64
        /// Determines which of two connections of the same member is newer.
        let ownerEpoch: OwnerEpoch
        /// The number of unacknowledged messages that the member may hold.
        var credit: Int
        /// The sequence numbers of the messages leased to the member.
        var held: [UInt64] = []
        /// The total size of those messages' records, in bytes.
        var heldBytes = 0
        /// The epoch of the fence that was being swept for the member's node when the member came
        /// online. The member belongs to a later epoch.
        var fenced: LivenessEpoch

        var room: Int {
            heldBytes < InboxLimits.groupLeaseBytesPerMember ? credit - held.count : 0
        }
    }

    /// The members in the order in which they came online, except that removing one moves the last
    /// member into its slot.
    private(set) var members: [Member] = []
    /// The index in `members` for each name. Used only for lookups and never iterated.
    private var positions: [[UInt8]: Int] = [:]
    /// The number of members that can accept another message.
    private var withRoom = 0
    /// For each leased entry, the name of its holder and its size in bytes. Used only for lookups
    /// and never iterated.
    private var holders: [UInt64: (name: [UInt8], byteCount: Int)] = [:]
    /// Entries before this sequence number are leased, or are waiting for the member that has taken
    /// them.
    var nextUnleased: UInt64 = 0
    var isReading = false
    /// The round-robin position for messages that are not stored.
    private var turn = 0
    /// The position after the member that got the latest lease.
    private var leaseTurn = 0

    /// Returns the next online member in round-robin order, for a message that is not stored.
    /// Returns nil if no member is online.
    func nextOnline() -> Member? {
        guard !members.isEmpty else { return nil }
        turn = (turn + 1) % members.count
        return members[turn]
    }

    /// Position of a member, if it is online.
    func position(of name: [UInt8]) -> Int? { positions[name] }

    func isLeased(_ sequence: UInt64) -> Bool { holders[sequence] != nil }

    func holder(of sequence: UInt64) -> Member? {
        guard let holder = holders[sequence], let at = positions[holder.name] else { return nil }
        return members[at]
    }

    private func change(_ at: Int, _ body: (inout Member) -> Void) {
        if members[at].room > 0 { withRoom -= 1 }
        body(&members[at])
        if members[at].room > 0 { withRoom += 1 }
    }

    func lease(_ entry: SessionQueue.Entry, to member: Int) {
        let byteCount = Int(entry.byteCount)
        holders[entry.sequence] = (members[member].name, byteCount)
        leaseTurn = member + 1
        change(member) {
            $0.held.append(entry.sequence)
            $0.heldBytes += byteCount
        }
    }

    func end(_ sequence: UInt64) {
        guard let holder = holders.removeValue(forKey: sequence), let at = positions[holder.name]
        else { return }
        change(at) { member in
            if let held = member.held.firstIndex(of: sequence) { member.held.remove(at: held) }
            member.heldBytes -= holder.byteCount
        }
    }

    /// Cancels the lease of an entry that did not reach its member, so that the entry is leased
    /// again.
    func cancelLease(_ sequence: UInt64) {
        end(sequence)
        nextUnleased = min(nextUnleased, sequence)
    }

    /// Records that a member is online with the given credit. This replaces an earlier connection
    /// of the same member.
    func grant(
        _ credit: Int, to name: [UInt8], _ address: WorkerAddress, token: UInt64,
        ownerEpoch: OwnerEpoch,
        fenced: LivenessEpoch
    ) {
        if let at = positions[name] {
            if members[at].address == address, members[at].token == token {
                return change(at) { $0.credit = credit }
            }
            if ownerEpoch < members[at].ownerEpoch { return }
            remove(name)
        }
        positions[name] = members.count
        members.append(
            Member(
                name: name, address: address, token: token, ownerEpoch: ownerEpoch, credit: credit,
                fenced: fenced))
        if credit > 0 { withRoom += 1 }
        // Rescan from the start, because entries that this member has taken may have been skipped.
        nextUnleased = 0
    }

    /// Removes the member of a closed connection, unless a newer connection has replaced it. Its
    /// leased entries become available to other members.
    func remove(_ address: WorkerAddress, token: UInt64) {
        guard let gone = members.first(where: { $0.address == address && $0.token == token }) else {
            return
        }
        remove(gone.name)
    }

    /// Removes a member. Its leased entries become available to other members.
    func remove(_ name: [UInt8]) {
        guard let at = positions.removeValue(forKey: name) else { return }
        let gone = members[at]
        let last = members.removeLast()
        if at < members.count {
            members[at] = last
            positions[last.name] = at
        }
        if gone.room > 0 { withRoom -= 1 }
        for sequence in gone.held {
            holders[sequence] = nil
            nextUnleased = min(nextUnleased, sequence)
        }
    }

    /// Marks the persistent members on a fenced node as offline. They remain members of the group.
    /// Transient members are removed from the group separately.
    func removeStored(lostWith fence: InboxFence) {
        let lost = members.filter {
            $0.address.node == fence.node && $0.fenced < fence.epoch && InboxMember($0.name) == nil
        }
        for member in lost { remove(member.name) }
    }

    /// The index of the member with room that holds the fewest messages, or nil if none has room.
    /// Members that hold equally many take turns. Free credit would be no measure, because the
    /// credit of a member grows with the messages that it gets.
    var best: Int? {
        guard withRoom > 0 else { return nil }
        var best: Int?
        var fewest = Int.max
        for step in members.indices {
            let at = (leaseTurn + step) % members.count
            guard members[at].room > 0, members[at].held.count < fewest else { continue }
            (best, fewest) = (at, members[at].held.count)
            if fewest == 0 { break }
        }
        return best
    }
}
