import Policy

/// The tenants, or the names, whose sessions the scan after a change of rules must check.
///
/// A member stays for the rest of the round of the scan in which it was added, and for the next
/// one. By then the scan has passed every session. Owned by one worker.
struct RestrictedSet<Member: Hashable> {
    /// More members count as all.
    private static var countMax: Int { 4_096 }

    /// The members that were added in this round and in the last one. Nil stands for all.
    private var current: Set<Member>? = []
    private var previous: Set<Member>? = []

    var isAll: Bool { current == nil || previous == nil }

    /// The members in no particular order, perhaps repeated. Nil if there are more than `limit`.
    func members(atMost limit: Int) -> [Member]? {
        guard let current, let previous, current.count + previous.count <= limit else { return nil }
        return Array(current) + previous
    }

    /// Nil adds all.
    mutating func add(_ members: [Member]?) {
        current?.formUnion(members ?? [])
        if members == nil || current?.count ?? 0 > Self.countMax { current = nil }
    }

    func contains(_ member: Member) -> Bool {
        current?.contains(member) != false || previous?.contains(member) != false
    }

    mutating func beginRound() { (previous, current) = (current, []) }
}

extension RestrictedSet<RestrictedName> {
    @inline(never)
    func hasName(of session: SessionHandle) -> Bool {
        let names = session.restrictedNames
        return names.indices.contains { contains(names[$0]) }
    }
}
