import Base

/// The limits of the replicated configuration. Every node keeps all of it in memory.
package enum StoredLimits {
    /// The most changes in one batch, and their most bytes.
    package static let batchChangesMax = 1_000
    package static let batchBytesMax = 12 << 20
    /// The longest user name or client ID, in bytes.
    package static let nameBytesMax = 1_024
    /// The longest reason of a ban, in bytes.
    package static let reasonBytesMax = 256
    /// A tenant with this many bans gets none for flapping, which leaves room for its operators'.
    package static let flappingBansMax = 10_000
    /// The largest rule set of the cluster, and of one tenant, in bytes.
    package static let clusterRulesBytesMax = 8 << 20
    package static let tenantRulesBytesMax = 1 << 20
    /// The highest `AccessTable.comparisonsMax` of the rules that a key with a tenant may store.
    package static let tenantRuleComparisonsMax = 400
    /// The most memory that verifying one stored password hash may take.
    package static let hashMemoryBytesMax = 256 << 20
    /// Beyond this total size, records of tenants may no longer grow. Records of the whole cluster
    /// still may, so that no tenant can prevent the operator from adding a ban or a key.
    package static let bytesMax = 2 << 30
    /// The default of `sinks.countMax`.
    package static let connectorsByDefault = 256
    /// Bounds the definitions that every node keeps, from `ClusterVersion.budgets` on.
    private static let connectorsMax = 4_096

    /// The most records of a kind: bans and API keys for each tenant and for the whole cluster,
    /// and the others in total.
    package static func countMax(
        of kind: StoredKind, in version: ClusterVersion = VersionRange.supported.newest
    ) -> Int {
        switch kind {
        case .tenant: TenantTable.maximumTenants
        case .user, .purge, .deletedTenant: 10_000_000
        case .rules: TenantTable.maximumTenants + 1
        case .ban: 100_000
        case .apiKey: 1_000
        // Each tenant may also have the record of `StoredChange.rememberStreams`.
        case .stream:
            StoredStream.clusterPartitionsMax
                + (version.remembersStreamPrefixes ? TenantTable.maximumTenants : 0)
        case .restorePause, .loginRequirement: 1
        case .group: StoredGroup.clusterMax
        case .connector: version.hasManyConnectors ? connectorsMax : connectorsByDefault
        }
    }
}
