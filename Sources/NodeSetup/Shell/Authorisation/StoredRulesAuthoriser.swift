import Base
import Policy

/// Narrows the permissions of the rule file by the stored rules of the cluster and of the client's
/// tenant. An action is allowed only if every rule set that exists allows it. A client whose
/// tenant or user is being purged may not connect.
///
/// Shared by all loops, and replaced on reload. It caches at most `FileAuthoriser.sharedMax`
/// compiled sets, so that clients with the same rules share one.
package final class StoredRulesAuthoriser: Authoriser {
    /// Everything that a compiled set depends on, within one revision of the rules.
    private struct Key: Hashable {
        /// The cached value keeps this object alive, so its identity is not reused.
        var outer: ObjectIdentifier?
        var tenant: TenantName?
        var selection: [Int]
        var safeNames: UInt8
    }

    private struct Cache {
        var revision: UInt64 = 0
        var shared = TenantDividedCache<Key, CompiledPermissions>(
            countMax: FileAuthoriser.sharedMax)
    }

    private static let purged = CompiledPermissions.noAccess(
        EventCause("the tenant or the user was deleted, and is being purged"))

    private let file: any Authoriser
    private let store: ConfigurationStore
    private let cache = Guarded(Cache())

    /// `file` must not return `ask`.
    package init(within file: any Authoriser, store: ConfigurationStore) {
        self.file = file
        self.store = store
    }

    package var epoch: UInt64 { file.epoch &+ store.restrictionCount }

    package func permissions(for client: ClientIdentity) -> Permissions {
        if isPurged(client) { return .compiled(Self.purged) }
        let permissions = file.permissions(for: client)
        let tables = store.ruleTables
        guard !tables.isEmpty, !client.isSuperuser else { return permissions }
        var compiled: CompiledPermissions?
        if case .compiled(let rules) = permissions { compiled = rules }
        for tenant in [nil, client.tenant] {
            guard let table = tables[tenant]?.table else { continue }
            compiled = narrow(compiled, by: table, of: tenant, tables.revision, client)
        }
        return compiled.map { .compiled($0) } ?? permissions
    }

    package func judge(
        _ action: AccessAction, of client: ClientIdentity, _ completion: @escaping AccessCompletion
    ) -> AccessVerdict? {
        guard case .compiled(let compiled) = permissions(for: client) else {
            return file.judge(action, of: client, completion)
        }
        return compiled.judge(action, of: client)
    }

    /// The wills and delayed messages of a purged tenant are refused too. They would refill it. So
    /// is a user's delayed message that is due before the purge has cancelled it.
    private func isPurged(_ client: ClientIdentity) -> Bool {
        guard client.purpose != .queue else { return false }
        let stored = store.snapshot
        return stored.isPurging(client.tenant) || stored.isPurging(client.tenant, user: client.user)
    }

    private func narrow(
        _ outer: CompiledPermissions?, by table: AccessTable, of tenant: TenantName?,
        _ revision: UInt64, _ client: ClientIdentity
    ) -> CompiledPermissions {
        let safeNames = outer.map { outer in
            client.withAccessIdentity(format: outer.format) {
                AccessIdentity.safeMask(
                    client: $0.client, user: $0.user, tenant: $0.tenant, format: .apus)
            }
        }
        let key = Key(
            outer: outer.map(ObjectIdentifier.init), tenant: tenant,
            selection: table.selection(for: client), safeNames: safeNames ?? 0)
        let known = cache.withLock {
            $0.revision == revision ? $0.shared.value(for: key, of: client.tenant) : nil
        }
        if let known { return known }
        let compiled =
            outer == nil
            ? table.permissions(selection: key.selection)
            : CompiledPermissions(table, of: client, within: outer, needsCallback: false)
        cache.withLock { cache in
            if cache.revision != revision { cache = Cache(revision: revision) }
            cache.shared.insert(compiled, for: key, of: client.tenant)
        }
        return compiled
    }
}
