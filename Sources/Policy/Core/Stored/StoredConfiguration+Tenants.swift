/// Finds tenants by their records, whether or not they were created.
extension StoredConfiguration {
    /// The tenants from the name `start` on that have any record. It includes the first `limit` of
    /// them, and takes one search for each tenant and kind.
    package func tenantsWithRecords(from start: String, limit: Int) -> Set<TenantName> {
        var found = Set(
            connectors.map(\.record).filter { !$0.isDeleted }.compactMap(\.tenant)
                .filter { $0.text >= start })
        for kind in StoredKind.allCases where kind != .deletedTenant {
            // The byte 1 skips all keys with the name before it; see `StoredKey`.
            var position = start.isEmpty ? [1] : Array(start.utf8)
            var left = limit
            while left > 0 {
                guard let pair = self[kind].first(from: [kind.rawValue] + position),
                    let tenant = StoredKey(bytes: pair.key)?.tenant
                else { break }
                position = tenant.bytes + [1]
                // `StoredChange.rememberStreams` does not keep a tenant in the list.
                guard kind != .stream || !streams(in: .only(tenant)).isEmpty else { continue }
                found.insert(tenant)
                left -= 1
            }
        }
        return found
    }
}
