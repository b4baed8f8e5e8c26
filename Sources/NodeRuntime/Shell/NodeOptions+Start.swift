import Base
import EventLoops
import KV
import NodeAPI
import NodeServices
import NodeSetup
import Policy

/// The steps from a configuration to a running node. `NodeAssembly` runs them.
extension NodeOptions {
    /// Enters the cluster, opens the data directory and starts the loops. Blocks until the node
    /// serves clients, or until `AdminGateway.cancelStart`. A failure leaves no thread running.
    package mutating func start(
        at location: NodeLocator.Location, process: Int32, splitPolicy: (any SplitPolicy)? = nil
    ) throws(NodeStartError) -> Node {
        try NodeStartError.inConfiguration { try configureCluster(location, splitPolicy) }
        do {
            try openStore(
                location.configuration, process: process, notice: notice, boot: { EventLoop.clock })
            return try Node(self)
        } catch {
            store?.stop()
            throw NodeStartError(isInConfiguration: false, description: "\(error)")
        }
    }

    private mutating func configureCluster(
        _ location: NodeLocator.Location, _ splitPolicy: (any SplitPolicy)?
    ) throws(ClusterError) {
        let configuration = location.configuration
        listedAs = location.listedAs
        versions = .supported
        keyring = try ClusterKeyFiles.read(configuration)
        cluster = Self.links(configuration, keyring: keyring)
        gossip = try Self.gossip(configuration, keyring: keyring)
        itself = PeerDirectory.Node(
            version: NodeVersion.text, clientAddress: configuration.cluster.clientAddress)
        votersMax = configuration.cluster.voters
        balancer = configuration.cluster.balancer.options
        if let splitPolicy { balancer?.policy = splitPolicy }
        copiesMax = configuration.cluster.replicas
        sysTopics = SysTopicOptions(
            interval: configuration.sysTopicsInterval,
            tenant: TenantName(configuration.sysTopicsTenant) ?? .standard,
            version: NodeVersion.text)
    }

    var isStartCancelled: Bool { adminGateway?.isStartCancelled == true }

    func checkCancellation(_ directory: DataDirectory) throws(StoreError) {
        guard isStartCancelled else { return }
        throw StoreError(.inputOutput, directory.path, "the start was cancelled")
    }
}

extension Configuration {
    /// Replaces wildcard addresses with the IPv4 wildcard if the kernel has no IPv6, so that
    /// `:1883` still means every address.
    package func fittingWildcards() -> Configuration {
        if HostLookup.hasIPv6 { return self }
        var fitted = self
        for (index, listener) in listeners.enumerated() where listener.endpoint.isWildcard {
            fitted.listeners[index].address = .ip(
                IPAddress(v4: 0), port: listener.endpoint.port ?? 0)
        }
        return fitted
    }
}
