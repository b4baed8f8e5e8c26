import Base
import KV

/// Registers the cluster versions that this node works with, and raises the active version of older
/// data to the oldest of them. Runs on the first worker only.
extension Worker {
    /// Called when the node registry changes, and by `reviewCluster`.
    func registerOwnVersions() {
        guard address.worker == WorkerIndex(0), let versions = services.options.versions,
            !services.cluster.isRegisteringVersions, !isDraining,
            let command = neededCommand(for: versions)
        else { return }
        services.cluster.isRegisteringVersions = true
        let isProposed = change(command) { [unowned self] _, _ in reviewVersionsLater() }
        if !isProposed { reviewVersionsLater() }
    }

    /// Retries a command that has failed, or continues with the next one.
    private func reviewVersionsLater() {
        services.retryLater { [unowned self] in
            services.cluster.isRegisteringVersions = false
            registerOwnVersions()
        }
    }

    private func neededCommand(for versions: VersionRange) -> NodeRegistryCommand? {
        if needsToRegisterVersions { return .setVersions(address.node, services.epoch, versions) }
        let registry = host.nodeRegistry
        guard let active = registry.activeVersion, active < versions.oldest,
            registry.obstacles(to: versions.oldest, besides: address.node).isEmpty
        else { return nil }
        return .finalize(versions.oldest, by: address.node)
    }

    /// A standalone node has no record. It registers only to choose its first version.
    private var needsToRegisterVersions: Bool {
        let registry = host.nodeRegistry
        guard services.options.isClustered else { return registry.activeVersion == nil }
        return registry.isAlive(address.node, services.epoch) && registry.votersMax > 0
            && registry[address.node]?.areVersionsCurrent == false
    }
}
