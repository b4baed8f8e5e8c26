import Base

/// All tenants, users, rules, bans, API keys, definitions and purges, at one revision.
///
/// A value whose copies are cheap, so any thread may keep and read one. A lookup is a binary
/// search. Bounded by `StoredLimits`.
package struct StoredConfiguration: Sendable {
    /// Selects records by their tenant.
    package enum Scope: Equatable, Sendable {
        /// The records of one tenant, or with nil those of the whole cluster.
        case only(TenantName?)
        case all
    }

    /// Part of a list, sorted by tenant and name.
    package struct Page<Record: StoredRecord>: Sendable {
        package let items: [Versioned<Record>]
        /// The cursor of the next page; empty if this is the last page.
        package let cursor: [UInt8]
    }

    /// One map for each kind. A value is `revision u64 | the record's value`.
    var maps = [SortedPairs](repeating: SortedPairs(), count: StoredKind.allCases.count)
    package var revisions = StoredRevisions()
    /// The tenants of the last changes of `revisions.restriction`, by revision.
    var restrictions = RestrictionLog()
    /// The tenants whose purge has begun or ended most recently, by revision.
    var purgeSteps = RestrictionLog()
    /// Indexes without values: `until u64 | key` of each ban, and `digest | key` of each API key.
    var banExpiries = SortedPairs()
    var keyDigests = SortedPairs()
    /// Whether the cluster is at the version of 0.6.0, or was upgraded from it directly. Its sinks
    /// keep the syntax of that release. See `ConfigurationRows.upgradeFromRelease6`.
    package var comesFromRelease6 = false

    package init() {}

    /// The revision of the last change; 0 if nothing was ever stored.
    package var revision: UInt64 { revisions.last }

    /// The revision of the last change to a record of this kind, including a deletion; 0 if no
    /// such record was ever stored.
    package func revision(of kind: StoredKind) -> UInt64 { revisions[kind] }

    package func count(of kind: StoredKind, in scope: Scope = .all) -> Int {
        guard case .only(let tenant) = scope else { return self[kind].count }
        let start = StoredKey(kind: kind, tenant: tenant, name: []).bytes
        return self[kind].count(from: start, to: start.dropLast() + [1])
    }

    /// The tenants whose records differ from those in `old`. A deleted one has no settings.
    func tenantChanges(since old: StoredConfiguration) -> [(TenantName, TenantOverrides?)] {
        self[.tenant].keys(differingFrom: old[.tenant]).compactMap { key in
            let new = self[.tenant][key].flatMap { Versioned<StoredTenant>($0) }?.record
            let named = new ?? old[.tenant][key].flatMap { Versioned<StoredTenant>($0) }?.record
            return named.map { ($0.name, new?.settings) }
        }
    }

    /// The total size of the records.
    package var byteCount: Int { maps.reduce(0) { $0 + $1.byteCount } }

    // MARK: Lookup

    package func tenant(_ name: TenantName) -> Versioned<StoredTenant>? { record(.tenant(name)) }

    package func user(_ name: String, in tenant: TenantName) -> Versioned<StoredUser>? {
        record(.user(name, in: tenant))
    }

    package func rules(of tenant: TenantName?) -> Versioned<StoredRules>? {
        record(.rules(of: tenant))
    }

    package func ban(_ target: StoredBan.Target, in tenant: TenantName?) -> Versioned<StoredBan>? {
        record(.ban(target, in: tenant))
    }

    package func apiKey(_ name: String, in tenant: TenantName?) -> Versioned<StoredAPIKey>? {
        record(.apiKey(name, in: tenant))
    }

    package func connector(
        _ role: StoredConnector.Role, _ name: String
    ) -> Versioned<StoredConnector>? {
        record(.connector(role, name))
    }

    /// All sinks and sources, including tombstones.
    package var connectors: [Versioned<StoredConnector>] {
        page(of: StoredConnector.self, in: .all, limit: .max).items
    }

    package func group(_ name: String, in tenant: TenantName) -> Versioned<StoredGroup>? {
        record(.group(name, in: tenant))
    }

    /// Includes tombstones.
    package func groups(in scope: Scope = .all) -> [Versioned<StoredGroup>] {
        page(of: StoredGroup.self, in: scope, limit: .max).items
    }

    package func stream(_ name: String, in tenant: TenantName) -> Versioned<StoredStream>? {
        record(.stream(name, in: tenant))
    }

    /// Includes tombstones.
    package func streams(in scope: Scope = .all) -> [Versioned<StoredStream>] {
        page(of: StoredStream.self, in: scope, limit: .max).items
    }

    /// Finds the API key that a caller presented. If several records have its digest, a key of the
    /// whole cluster comes first. Only digests are compared, so the time taken does not reveal how
    /// close a guess was.
    package func apiKey(withSecret secret: String) -> StoredAPIKey? {
        let digest = StoredAPIKey.digest(of: secret)
        guard let entry = keyDigests.first(from: digest), entry.key.starts(with: digest),
            let pair = self[.apiKey][Array(entry.key.dropFirst(digest.count))]
        else { return nil }
        return Versioned<StoredAPIKey>(pair)?.record
    }

    /// Returns up to `limit` records. Every page takes the same time. `prefix` selects users or API
    /// keys by the start of their name, and is ignored for the scope `all`. Any cursor is safe: the
    /// page never leaves the scope.
    package func page<Record: StoredRecord>(
        of type: Record.Type, in scope: Scope, prefix: String = "", cursor: [UInt8] = [], limit: Int
    ) -> Page<Record> {
        var common = [Record.kind.rawValue]
        if case .only(let tenant) = scope {
            common = StoredKey(kind: Record.kind, tenant: tenant, name: Array(prefix.utf8)).bytes
        }
        var items: [Versioned<Record>] = []
        var next: [UInt8] = []
        self[Record.kind].scan(from: cursor.lexicographicallyPrecedes(common) ? common : cursor) {
            guard $0.key.starts(with: common) else { return false }
            guard items.count < max(limit, 1) else {
                next = Array($0.key)
                return false
            }
            if let item = Versioned<Record>($0) { items.append(item) }
            return true
        }
        return Page(items: items, cursor: next)
    }

    package func record<Record: StoredRecord>(_ key: StoredKey) -> Versioned<Record>? {
        self[key.kind][key.bytes].flatMap { Versioned($0) }
    }

    subscript(kind: StoredKind) -> SortedPairs { maps[kind.index] }

    /// Nil if there is no such record.
    package func revision(ofRecord key: StoredKey) -> UInt64? {
        self[key.kind][key.bytes]?.revision
    }
}

extension SortedPairs.Pair {
    /// The revision of a stored record.
    var revision: UInt64 { UInt64(bigEndianBytes: value) }
    /// The record's own value, after its revision.
    var recordValue: ArraySlice<UInt8> { value.dropFirst(8) }
}

extension Versioned {
    init?(_ pair: SortedPairs.Pair) {
        guard let key = StoredKey(bytes: pair.key),
            let record = Record(key: key, value: Array(pair.recordValue))
        else { return nil }
        self.init(record: record, revision: pair.revision)
    }
}
