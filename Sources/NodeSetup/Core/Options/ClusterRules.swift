import Base

/// Validates the cluster options against each other, without resolving any DNS name.
enum ClusterRules {
    /// A validation error. The error message cites the origin of `option`.
    typealias Problem = (option: String, text: String)

    static func problems(_ configuration: Configuration) -> [Problem] {
        let cluster = configuration.cluster
        let list = cluster.nodes.isEmpty ? "cluster.join" : "cluster.nodes"
        var problems = listProblems(cluster).map { Problem(list, $0) }
        // An even number of voters tolerates no more failures than the odd number below it. See
        // `Placement`.
        if cluster.voters % 2 == 0 {
            let text =
                "must be odd; \(cluster.voters) voters tolerate no more failures than "
                + "\(cluster.voters - 1)"
            problems.append(("cluster.voters", "cluster.voters: " + text))
        }
        guard let own = configuration.nodeEndpoint else {
            if cluster.role != .full {
                let text = "cluster.role: \(cluster.role) needs a cluster; set listeners.links"
                return problems + [("cluster.role", text)]
            }
            if cluster.nodes.isEmpty, cluster.join.isEmpty { return problems }
            return problems + [
                (list, "listeners.links: is required, so that other nodes can connect to this one")
            ]
        }
        problems += reachProblems(own, cluster).map { Problem("listeners.links", $0) }
        problems += keyProblems(own, configuration)
        problems += membershipProblems(own, cluster).map { Problem(list, $0) }
        if configuration.storage != .disk {
            let hint = cluster.role == .front ? "; a temporary dataDirectory is enough" : ""
            problems.append(("storage", "storage: must be disk for a node of a cluster" + hint))
        }
        return problems
    }

    private static func listProblems(_ cluster: Configuration.Cluster) -> [String] {
        guard !cluster.nodes.isEmpty else { return [] }
        var problems: [String] = []
        if !cluster.join.isEmpty {
            problems.append(
                "cluster.join: cannot be combined with cluster.nodes; use cluster.nodes to "
                    + "bootstrap a cluster, or cluster.join to join one")
        }
        if cluster.nodes.count < 2
            || Set(cluster.nodes.map(\.canonical)).count < cluster.nodes.count
        {
            problems.append("cluster.nodes: must list at least two nodes, without duplicates")
        }
        if let wildcard = cluster.nodes.first(where: \.isWildcard) {
            problems.append("cluster.nodes: \(wildcard) is a wildcard; give an address or a name")
        }
        return problems
    }

    /// Checks that other nodes can reach this node.
    private static func reachProblems(
        _ own: SeedAddress, _ cluster: Configuration.Cluster
    ) -> [String] {
        guard own.port == 0 || (own.isWildcard && !cluster.address.isEmpty) else { return [] }
        return ["cluster.address: must be an address that other nodes can reach, not \(own)"]
    }

    /// Checks that a node without a key neither connects to another host nor listens for one.
    private static func keyProblems(_ own: SeedAddress, _ configuration: Configuration) -> [Problem]
    {
        let cluster = configuration.cluster
        if cluster.keyFile.isEmpty, !cluster.acceptedKeyFiles.isEmpty {
            let option = "cluster.acceptedKeyFiles"
            return [(option, "\(option): needs cluster.keyFile, the key that this node uses")]
        }
        guard cluster.keyFile.isEmpty, !cluster.isInsecure else { return [] }
        let remedy = "create a key with 'head -c 32 /dev/urandom > FILE' and copy it to every node"
        if (cluster.nodes + cluster.join + [own]).contains(where: { $0.literal?.isLocal != true }) {
            let text = "cluster.keyFile: is required unless all nodes are on loopback; " + remedy
            return [("listeners.links", text)]
        }
        return configuration.listeners.filter(isOpenToOtherNodes).map { listener in
            let option = "listeners.\(listener.name)"
            let text =
                "cluster.keyFile: is required because \(option) listens on \(listener.endpoint); "
                + "listen on loopback, or " + remedy
            return (option, text)
        }
    }

    private static func isOpenToOtherNodes(_ listener: ListenerConfiguration) -> Bool {
        (listener.kind == .links || listener.kind == .gossip) && !listener.address.isLocal
            && !listener.endpoint.canonical.hasPrefix("localhost:")
    }

    private static func membershipProblems(
        _ own: SeedAddress, _ cluster: Configuration.Cluster
    ) -> [String] {
        if !cluster.join.isEmpty, cluster.join.allSatisfy({ $0 == own }), own.literal != nil {
            return [
                "cluster.join: names this node alone; omit it on the first node of a cluster, or "
                    + "list another node"
            ]
        }
        // Whether a DNS name or a wildcard address matches is known only when the node starts.
        let mayBeListed = cluster.nodes.contains { entry in
            let needsLookup = own.isWildcard || own.literal == nil || entry.literal == nil
            return entry == own || (needsLookup && entry.port == own.port)
        }
        guard !cluster.nodes.isEmpty, !mayBeListed else { return [] }
        return [
            "listeners.links: this node's address is not in cluster.nodes; listen on a listed "
                + "address, or set cluster.address to one"
        ]
    }
}
