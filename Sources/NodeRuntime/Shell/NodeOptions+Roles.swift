import Base
import Cluster
import EventLoops
import KV
import NodeSetup

/// The start of a node that is, was or becomes a front node.
///
/// | The directory | `cluster.role: front` | another role |
/// |---|---|---|
/// | is empty | asks the seeds for an identity | see `enterCluster` |
/// | is disposable | the same, and is then emptied | is emptied, and joins as a new node |
/// | belongs to a member | starts as that member, leaves, and restarts | see `enterCluster` |
extension NodeOptions {
    /// Whether the cluster has admitted this process as a front node.
    var isFront: Bool { cluster?.options.front != nil }

    /// Returns true if the node has joined under a new identity, and false if its start continues
    /// as usual.
    mutating func joinAnew(
        _ plan: inout ClusterLinks, _ directory: DataDirectory,
        _ configuration: Configuration.Cluster, _ notice: @escaping @Sendable (String) -> Void
    ) throws(StoreError) -> Bool {
        let known = try directory.nodes()
        if !directory.isDisposable {
            guard role == .front else { return false }
            if let problem = Self.problem(ofFrontIn: directory, known.count, configuration) {
                throw StoreError(.foreign, directory.path, problem)
            }
            guard known.isEmpty else { return false }
        }
        adminGateway?.refuseInit()
        let own = FrontAdmission(node: Self.newID(seed), epoch: LivenessEpoch(1))
        if role == .front {
            plan.options.front = FrontRequest(
                ticket: own.node.rawValue, isDrained: directory.wasDrained)
        }
        let listed = configuration.join + configuration.nodes
        let remembered = known.values.map { SeedAddress.address($0) }.filter {
            !listed.contains($0)
        }
        let response = try awaitCluster(listed, remembered, plan, directory, notice)
        let identity = response.admission ?? own
        initialMembers = plan.options.address.map { [identity.node: $0] } ?? [:]
        try directory.startAnew(
            as: .init(cluster: response.cluster, node: identity.node, epoch: identity.epoch),
            nodes: initialMembers.merging([response.node: response.address]) { first, _ in first },
            isFront: role == .front)
        (plan.node, plan.cluster) = (identity.node, response.cluster)
        plan.peers = [response.node: ListenerAddress(response.address)]
        search = SeedSearch(listed + remembered)
        return true
    }

    /// `members` is the number of nodes that store data, as far as the directory knows.
    private static func problem(
        ofFrontIn directory: DataDirectory, _ members: Int, _ configuration: Configuration.Cluster
    ) -> String? {
        guard directory.hasState || members > 0 else {
            guard configuration.join.isEmpty else { return nil }
            return "is empty, and a front node cannot bootstrap a cluster: start nodes with "
                + "cluster.role full or store, and name them in this node's cluster.join"
                + (configuration.nodes.isEmpty ? "" : " instead of cluster.nodes")
        }
        if members < 2 {
            return "belongs to the last node that stores data, which cannot become a front node: "
                + "set cluster.role to full or store, and let another such node join first"
        }
        return nil
    }

    /// A remembered address counts only while it leads to the same cluster.
    private func awaitCluster(
        _ listed: [SeedAddress], _ remembered: [SeedAddress], _ plan: ClusterLinks,
        _ directory: DataDirectory, _ notice: @escaping @Sendable (String) -> Void
    ) throws(StoreError) -> SeedShell.Response {
        var remembered = remembered
        while true {
            try checkCancellation(directory)
            guard let response = try ask(listed + remembered, plan, directory, notice) else {
                continue
            }
            guard response.cluster != directory.identity.cluster,
                let stale = remembered.firstIndex(of: .address(response.address))
            else { return response }
            remembered.remove(at: stale)
        }
    }
}
