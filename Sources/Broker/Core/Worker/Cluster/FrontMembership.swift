import Base
import KV

/// A worker's part in the joining of front nodes: of others, and of its own node.
///
/// Owned by a `ClusterCoordinator`. Bounded by `RoleLimits.openAdmissionsMax` and the stores.
package struct FrontMembership {
    /// The tickets whose admission this worker has proposed, and has no response to.
    private var proposed: Set<UInt64> = []
    private var cutOffSince: Instant?
    /// Until then, a store counts as running although it accepts no link from this node.
    private var refusedUntil = Instant.zero
    /// Several rounds of the search for seeds.
    private static let refusalTime = Duration.seconds(10)
    /// The stores that have connected with an epoch that is over, and with no other since.
    private var oldEpochs: Set<NodeID> = []

    package init() {}

    /// Whether to propose an admission. A node repeats its request until it has been admitted.
    package mutating func beginAdmission(_ request: FrontRequest, _ registry: NodeRegistry) -> Bool
    {
        registry.supportsRoles && !registry.hasAdmitted(request)
            && proposed.count < RoleLimits.openAdmissionsMax
            && proposed.insert(request.ticket).inserted
    }

    package mutating func endAdmission(_ request: FrontRequest) { proposed.remove(request.ticket) }

    package mutating func recordOldEpoch(of node: NodeID, _ registry: NodeRegistry) {
        oldEpochs = oldEpochs.union([node]).intersection(registry.storing(.stays))
    }

    package mutating func recordLink(to node: NodeID) { oldEpochs.remove(node) }

    /// Whether this front node knows a later state than the stores, as after their restore from
    /// copies, and must start again. `outdated` are those with a shorter log than it has seen. One
    /// old copy beside a majority that is current is a matter for that majority.
    package func isAheadOfStores(
        _ registry: NodeRegistry, _ view: ClusterView, outdated: Set<NodeID>
    ) -> Bool {
        let stores = registry.storing(.stays)
        let behind = oldEpochs.union(outdated).intersection(stores)
        let unusable = behind.union(view.unreachable).intersection(stores)
        return !behind.isEmpty && 2 * unusable.count > stores.count
    }

    /// Called when a store responds as a seed, but has no link to this node. A store that was put
    /// back from a copy does not know the front nodes that have joined since.
    package mutating func recordUnlinkedStore(at now: Instant) {
        refusedUntil = now + Self.refusalTime
    }

    /// Whether this front node should start again. Call it about once a second. It waits for stores
    /// that are away, because a restart would publish the wills of its clients.
    package mutating func shouldRejoin(_ registry: NodeRegistry, _ view: ClusterView, now: Instant)
        -> Bool
    {
        let areStoresAway = view.lacksStores(of: registry) && now >= refusedUntil
        let isCutOff = registry.nodes.isEmpty || view.service != .serving && !areStoresAway
        cutOffSince = isCutOff ? cutOffSince ?? now : nil
        return cutOffSince.map { $0 + RoleLimits.rejoinAfter <= now } ?? false
    }
}
