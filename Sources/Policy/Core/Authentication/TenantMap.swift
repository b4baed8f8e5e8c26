/// `tenancy.map`: the tenant for each value of a certificate field, a claim or a callback.
///
/// A map with entries is complete. If other values stood for themselves, an organization could
/// enter a tenant by being named like it.
package struct TenantMap: Equatable, Sendable {
    package static let entriesMax = 100_000

    private var tenants: [ExactName: TenantName] = [:]

    package init() {}

    package var isEmpty: Bool { tenants.isEmpty }

    /// The entries as `VALUE=TENANT`, sorted by value.
    package var items: [String] {
        tenants.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" }
    }

    func tenant(for value: ExactName) -> TenantName? {
        isEmpty ? TenantName(value.text) : tenants[value]
    }

    /// The map with the usual spelling of each value that is a `CertificateFingerprint`. Nil if it
    /// has none, or gives one to two tenants.
    package var byAuthority: TenantMap? {
        var (map, count) = (self, 0)
        for (value, tenant) in tenants {
            guard let fingerprint = CertificateFingerprint(value.text) else { continue }
            let known = map.tenants.updateValue(tenant, forKey: ExactName(fingerprint.description))
            guard known ?? tenant == tenant else { return nil }
            count += 1
        }
        return count > 0 ? map : nil
    }

    /// The entries whose value is a `CertificateFingerprint`.
    package var authorities: [CertificateFingerprint: TenantName] {
        tenants.reduce(into: [:]) { all, entry in
            if let fingerprint = CertificateFingerprint(entry.key.text) {
                all[fingerprint] = entry.value
            }
        }
    }

    /// Adds or replaces an entry. Returns an error message if it is invalid.
    package mutating func set(_ value: String, to tenant: String) -> String? {
        guard !value.isEmpty else { return "a value is empty; use tenancy.fallback for that" }
        guard let name = TenantName(tenant) else {
            return "the tenant of \(value.excerpt) must be 1 to 64 letters, digits, '-', '_' and "
                + "'.'"
        }
        guard tenants.count < Self.entriesMax else { return "exceeds \(Self.entriesMax) entries" }
        tenants[ExactName(value)] = name
        return nil
    }

    /// Replaces all entries. Returns an error message if an item is invalid.
    package mutating func replace(items: [String]) -> String? {
        tenants = [:]
        for item in items.map(\.unicodeScalars) {
            guard let equals = item.lastIndex(of: "=") else {
                return "\(String(item).excerpt) is not allowed; must be VALUE=TENANT"
            }
            let value = String(item[..<equals])
            if tenants[ExactName(value)] != nil { return "\(value.excerpt) appears twice" }
            if let problem = set(value, to: String(item[equals...].dropFirst())) { return problem }
        }
        return nil
    }
}
