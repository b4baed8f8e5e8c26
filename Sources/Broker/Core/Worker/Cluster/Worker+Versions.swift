import Base
import KV

/// Registers the cluster versions that this node works with. Runs on the first worker only.
extension Worker {
    /// Called when the node registry changes, and by `reviewCluster`, which retries a failure.
    func registerOwnVersions() {
        guard address.worker == WorkerIndex(0), let versions = services.options.versions,
            !services.cluster.isRegisteringVersions, !isDraining, needsToRegisterVersions
        else { return }
        let isProposed = change(.setVersions(address.node, services.epoch, versions), .versions)
        services.cluster.isRegisteringVersions = isProposed
    }

    /// A standalone node has no record. It registers only to choose its first version.
    private var needsToRegisterVersions: Bool {
        let registry = host.nodeRegistry
        guard services.options.isClustered else { return registry.activeVersion == nil }
        return registry.isAlive(address.node, services.epoch) && registry.votersMax > 0
            && registry[address.node]?.areVersionsCurrent == false
    }
}
