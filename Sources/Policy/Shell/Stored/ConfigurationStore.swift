import Base

/// This node's view of the replicated configuration. Shared by all threads.
///
/// Reading takes a lock for a moment and never waits for another node. To change the
/// configuration, send `NodeRequest.changeConfiguration`. When that responds with `applied`, the
/// change is in `snapshot` and in force on this node.
package final class ConfigurationStore: Sendable {
    private struct State {
        var snapshot = StoredConfiguration()
        var isCurrent = false
    }

    /// The settings of all tenants, from the configuration file and from this store.
    package let tenants: TenantStore
    private let state = Guarded(State())

    package init(tenants: TenantStore = TenantStore()) { self.tenants = tenants }

    /// The configuration that is in force. It may lack records until `isCurrent`.
    package var snapshot: StoredConfiguration { state.withLock { $0.snapshot } }

    /// Whether `snapshot` has every change that was made before this process joined its cluster.
    /// Until then, no access may be granted from what `snapshot` contains or lacks. Never becomes
    /// false again, so read it before `snapshot`. Stays false on a node that starts without a
    /// quorum.
    package var isCurrent: Bool { state.withLock { $0.isCurrent } }

    /// Why a tenant's settings conflict with each other or with this node's configuration file; nil
    /// if they can be stored.
    package func problem(with tenant: StoredTenant) -> String? {
        tenants.snapshot.conflict(of: tenant.settings, for: tenant.name)
    }
}
