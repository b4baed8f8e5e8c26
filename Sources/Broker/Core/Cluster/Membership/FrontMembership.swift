import Base
import KV

/// A worker's part in the joining of front nodes: of others, and of its own node.
///
/// Owned by a `ClusterCoordinator`. Bounded by `RoleLimits.openAdmissionsMax`.
package struct FrontMembership {
    /// The tickets whose admission this worker has proposed, and has no response to.
    private var proposed: Set<UInt64> = []
    private var cutOffSince: Instant?

    package init() {}

    /// Whether to propose an admission. A node repeats its request until it has been admitted.
    package mutating func beginAdmission(_ request: FrontRequest, _ registry: NodeRegistry) -> Bool
    {
        registry.supportsRoles && !registry.hasAdmitted(request)
            && proposed.count < RoleLimits.openAdmissionsMax
            && proposed.insert(request.ticket).inserted
    }

    package mutating func endAdmission(_ request: FrontRequest) { proposed.remove(request.ticket) }

    /// Whether this front node should start again. Call it about once a second. It waits for stores
    /// that are away, because a restart would publish the wills of its clients.
    package mutating func shouldRejoin(_ registry: NodeRegistry, _ view: ClusterView, now: Instant)
        -> Bool
    {
        let isCutOff =
            registry.nodes.isEmpty || view.service != .serving && !view.lacksStores(of: registry)
        cutOffSince = isCutOff ? cutOffSince ?? now : nil
        return cutOffSince.map { $0 + RoleLimits.rejoinAfter <= now } ?? false
    }
}
