/// The stored rule sets in parsed form. Building it is slow, so it never happens on an event loop.
package struct StoredRuleTables: Sendable {
    /// One parsed rule set and the revision of its record.
    package struct Entry: Sendable {
        package let table: AccessTable
        let revision: UInt64
    }

    /// Stands in for rules that this release cannot parse, so that they deny instead of vanishing.
    private static let denyingAll = AccessTable(
        [AccessRule(isAllowing: false, actions: .connect, line: 0)], isDefaultAllow: false)

    /// The revision of the rules that were parsed.
    package private(set) var revision: UInt64 = 0
    private var entries: [TenantName?: Entry] = [:]

    init() {}

    /// Parses the rule sets that have changed since `previous`.
    init(_ configuration: StoredConfiguration, reusing previous: StoredRuleTables) {
        revision = configuration.revision(of: .rules)
        configuration[.rules].scan(from: []) { pair in
            guard let key = StoredKey(bytes: pair.key) else { return true }
            if let known = previous[key.tenant], known.revision == pair.revision {
                entries[key.tenant] = known
            } else {
                let table = try? Versioned<StoredRules>(pair)?.record.table()
                entries[key.tenant] = Entry(
                    table: table ?? Self.denyingAll, revision: pair.revision)
            }
            return true
        }
    }

    package var isEmpty: Bool { entries.isEmpty }

    /// The tenants that have rules of their own, in order, but with the standard tenant first.
    var tenants: [TenantName] {
        let others = entries.keys.compactMap { $0 }.filter { $0 != .standard }.sorted()
        return (entries[.standard] == nil ? [] : [.standard]) + others
    }

    /// The rules of a tenant, or with nil those of the whole cluster.
    package subscript(tenant: TenantName?) -> Entry? { entries[tenant] }
}
