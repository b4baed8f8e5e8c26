import Policy

/// The tenants whose sessions the scan after a change of rules must check.
///
/// A tenant stays for the rest of the round of the scan in which it was added, and for the next
/// one. By then the scan has passed every session. Owned by one worker; bounded by its tenants.
struct RestrictedTenants {
    /// The tenants that were added in this round and in the last one. Nil stands for all.
    private var current: Set<TenantSlot>? = []
    private var previous: Set<TenantSlot>? = []

    /// Nil adds all tenants.
    mutating func add(_ tenants: [TenantSlot]?) {
        if let tenants { current?.formUnion(tenants) } else { current = nil }
    }

    func contains(_ tenant: TenantSlot) -> Bool {
        guard let current, let previous else { return true }
        return current.contains(tenant) || previous.contains(tenant)
    }

    mutating func beginRound() { (previous, current) = (current, []) }
}
