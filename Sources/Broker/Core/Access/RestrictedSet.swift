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
    /// A ban also matches the name with which a client has logged in, which may not be its user.
    @inline(never)
    func hasName(of session: SessionHandle) -> Bool {
        if contains(RestrictedName(session.pointee.names.clientID)) { return true }
        if contains(RestrictedName(session.pointee.names.principal)) { return true }
        return session.pointee.access?.identity.login.map { contains(RestrictedName($0.name)) }
            == true
    }
}
