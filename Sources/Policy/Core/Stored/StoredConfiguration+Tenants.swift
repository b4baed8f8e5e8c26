/// Finds tenants by their records, whether or not they were created.
extension StoredConfiguration {
    /// The tenants from the name `start` on that have any record. It includes the first `limit` of
    /// them, and takes one search for each tenant and kind.
    package func tenantsWithRecords(from start: String, limit: Int) -> Set<TenantName> {
        var found = Set(
            connectors.map(\.record).filter { !$0.isDeleted && $0.tenant.text >= start }
                .map(\.tenant))
        for kind in StoredKind.allCases {
            // The byte 1 skips all keys with the name before it; see `StoredKey`.
            var position = start.isEmpty ? [1] : Array(start.utf8)
            for _ in 0..<limit {
                guard let pair = self[kind].first(from: [kind.rawValue] + position),
                    let tenant = StoredKey(bytes: pair.key)?.tenant
                else { break }
                found.insert(tenant)
                position = tenant.bytes + [1]
            }
        }
        return found
    }
}
