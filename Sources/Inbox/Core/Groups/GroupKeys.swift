import Base

/// Assigns the keys of a declared group to its online members, by rendezvous hashing.
///
/// Invariant: all leased entries of a key are at one member. A key that belongs to another member
/// moves once they are acknowledged. Owned by `GroupLeases`, and bounded by its leases. Its
/// dictionaries are never iterated in a way that depends on their order.
struct GroupKeys {
    private struct Holding {
        let member: [UInt8]
        var count = 0
        /// The oldest entry that waits for the key to move.
        var firstWaiting = UInt64.max
    }

    /// Keys are assigned in this many slots, whose members are cached.
    private static var slotCount: UInt32 { 4_096 }

    private var slots: [UInt32: Int] = [:]
    private var holdings: [MemberTag: Holding] = [:]
    /// The member that got the last entry under the strategy `single`. A join does not replace it.
    private var active: [UInt8]?
    /// The newest entry that a member has reported from an earlier leader.
    private var newestEarlier: UInt64 = 0
    private(set) var isInUse = false

    /// The position of the key's member. `isEligible` is nil if all are.
    mutating func member(
        for key: MemberTag, among members: [GroupLeases.Member], _ isEligible: ((Int) -> Bool)?
    ) -> Int? {
        isInUse = true
        let slot = key == .single ? Self.slotCount : (key.rawValue >> 2) % Self.slotCount
        if isEligible == nil, let known = slots[slot] { return known }
        var best: (score: UInt64, at: Int)?
        for at in members.indices where isEligible?(at) != false {
            var random = SeededRandom(seed: members[at].nameHash ^ UInt64(slot))
            let score = key == .single && members[at].name == active ? .max : random.next()
            if score >= best?.score ?? 0 { best = (score, at) }
        }
        if isEligible == nil { slots[slot] = best?.at }
        return best?.at
    }

    /// The caller must examine all entries again.
    mutating func membersChanged() {
        slots = [:]
        for index in holdings.values.indices {
            // No release would remove such a holding, so its key could never move.
            invariant(holdings.values[index].count > 0, "a key is held without a lease")
            holdings.values[index].firstWaiting = .max
        }
    }

    /// Whether the entry may be leased to this member now. If not, it waits for its key to move.
    mutating func admits(_ entry: SessionQueue.Entry, to member: [UInt8]) -> Bool {
        guard entry.member.isKey, let holding = holdings[entry.member],
            holding.member != member || holding.firstWaiting <= entry.sequence
        else { return true }
        holdings[entry.member]?.firstWaiting = min(holding.firstWaiting, entry.sequence)
        return false
    }

    mutating func hold(_ key: MemberTag, at member: [UInt8]) {
        holdings[key, default: Holding(member: member)].count += 1
        if key == .single, active != member {
            active = member
            slots[Self.slotCount] = nil
        }
    }

    /// Makes the member that had the newest entry of earlier leaders the active one, so that a
    /// change of the leader does not replace it. Returns whether it did.
    mutating func recordEarlier(_ sequence: UInt64, at member: [UInt8]) -> Bool {
        guard sequence > newestEarlier else { return false }
        newestEarlier = sequence
        active = member
        return true
    }

    /// Returns the oldest entry that can move now, or `UInt64.max`.
    mutating func release(_ key: MemberTag) -> UInt64 {
        holdings[key]?.count -= 1
        return holdings[key]?.count == 0
            ? holdings.removeValue(forKey: key)?.firstWaiting ?? .max : .max
    }
}
