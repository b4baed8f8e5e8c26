/// Remembers which tenants the recent changes of access or settings concerned, so that only they
/// are checked again. Kept in memory only.
///
/// Changes have ascending numbers. Holds the last change of at most `tenantsMax` tenants. A change
/// that has been forgotten counts as one for all tenants.
struct RestrictionLog: Sendable {
    private static let tenantsMax = 256
    private static let namesMax = 64

    private var entries: [(number: UInt64, tenant: TenantName)] = []
    /// The last change that concerns all tenants.
    private var lastForAll: UInt64 = 0
    private var names: [(number: UInt64, name: RestrictedName)] = []
    /// The last change that concerns clients of any name.
    private var lastForAnyName: UInt64 = 0

    /// Records a change for one tenant, or with nil for all. Without `named`, it concerns all of
    /// their clients.
    mutating func add(_ number: UInt64, for tenant: TenantName?, named: [RestrictedName]? = nil) {
        names += (named ?? []).map { (number, $0) }
        if named == nil || names.count > Self.namesMax {
            let forgotten = named == nil ? names.count : names.count - Self.namesMax
            lastForAnyName = named == nil ? number : names[forgotten - 1].number
            names.removeFirst(forgotten)
        }
        guard let tenant else {
            (lastForAll, entries) = (number, [])
            return
        }
        if let known = entries.lastIndex(where: { $0.tenant == tenant }) {
            entries.remove(at: known)
        }
        entries.append((number, tenant))
        if entries.count > Self.tenantsMax { lastForAll = entries.removeFirst().number }
    }

    /// The tenants that the changes after `number` concern, or nil for all.
    func tenants(after number: UInt64) -> [TenantName]? {
        number < lastForAll ? nil : entries.filter { $0.number > number }.map(\.tenant)
    }

    /// The client IDs and users that the changes after `number` concern, or nil for all.
    func names(after number: UInt64) -> [RestrictedName]? {
        number < lastForAnyName ? nil : names.filter { $0.number > number }.map(\.name)
    }
}
