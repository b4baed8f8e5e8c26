import Base
import KV
import Policy

/// Reports the changes of the cluster's members and of its quorum. Runs on the first worker only.
extension Worker {
    /// Called when a node was turned away because this node knows a later epoch of it.
    package func recordOldEpoch(of node: NodeID) {
        services.cluster.fronts.recordOldEpoch(of: node, host.nodeRegistry)
    }

    package func recordCallFromOtherCluster(now: Instant) {
        services.nodeLoad.otherCluster.record(at: now)
    }

    package func recordUnlinkedSeed(_ node: NodeID, now: Instant) {
        if !host.nodeRegistry.isFront(node) { services.cluster.fronts.recordUnlinkedStore(at: now) }
    }

    /// See `FrontMembership.isAheadOfStores`.
    package func isAheadOfStores(outdated: Set<NodeID>) -> Bool {
        services.cluster.fronts.isAheadOfStores(
            host.nodeRegistry, host.clusterView, outdated: outdated)
    }

    /// Whether to believe what `peer` says about the cluster's members. A front node may remember a
    /// state that the stores have lost, and must not end their epochs or their membership with it.
    package func heeds(_ peer: NodeID) -> Bool {
        services.options.role == .front || !host.nodeRegistry.isFront(peer)
    }

    /// Whether this front node must join its cluster again.
    package func shouldRejoin(_ registry: NodeRegistry, _ view: ClusterView, now: Instant) -> Bool {
        services.cluster.fronts.shouldRejoin(registry, view, now: now)
    }

    /// Before this node's epoch has begun, the registry may be an old one that the log replays.
    private var reportsClusterEvents: Bool {
        address.worker == WorkerIndex(0) && services.options.isClustered
            && !services.options.name.isEmpty
            && host.isKnown
    }

    /// Called when the node registry changes, and by `reviewCluster`.
    func reviewMembership() {
        guard reportsClusterEvents else { return }
        let directory = services.options.peerDirectory
        let changes = services.cluster.membership.review(host.nodeRegistry.nodes) {
            directory[$0]?.announcedStop
        }
        let ownAddress = host.nodeRegistry[address.node]?.address?.description
        for change in changes {
            // A restarted front node has a new ID, and has missed its predecessor's announcement.
            if case .down(let member, .absent) = change, services.options.role == .front,
                member.address == ownAddress
            {
                continue
            }
            services.report(.cluster(change))
        }
        registerOwnName()
    }

    /// Call about once a second. `hasLink` tells whether the link to a node is open.
    package func reviewCluster(hasLink: (NodeID) -> Bool) {
        registerOwnVersions()
        let changes = services.cluster.brokenLinks.review(host.clusterView, host.nodeRegistry)
        for change in changes { services.report(.cluster(change)) }
        guard reportsClusterEvents else { return }
        reviewMembership()
        // Losing the quorum is no error when all nodes are stopped together. A hung disk looks like
        // it.
        guard !isDraining, !host.clusterView.isDiskHung else { return }
        let registry = host.nodeRegistry
        // A node behind a broken link still votes, even after it has been declared dead.
        let view = host.clusterView
        let voting = Set(view.excluded + view.detoured).subtracting(view.unreachable)
        let unreachable = registry.nodes.filter { node, entry in
            node != address.node && entry.standing != .gone && !voting.contains(node)
                && entry.role.storesData
                && (entry.isOver || !hasLink(node)
                    || services.options.peerDirectory[node]?.isAlive == false)
        }
        func isPresent(_ node: NodeID) -> Bool {
            unreachable[node] == nil && registry[node]?.standing != .gone
        }
        let ranges = client.map.all
        let reachesMajority =
            client.map.descriptor(.system)?.hasMajority(where: isPresent) ?? true
        let hasDeadMajority = ranges.contains { range in
            !range.hasMajority { registry[$0]?.isDeclaredDead != true || voting.contains($0) }
        }
        switch services.cluster.quorum.review(
            reachesMajority: reachesMajority, hasDeadMajority: hasDeadMajority, now: now)
        {
        case nil: break
        case .lost:
            let count = ranges.count { !$0.hasMajority(where: isPresent) }
            let members = unreachable.sorted { $0.key < $1.key }.map {
                ClusterEvent.Member($0.key, $0.value)
            }
            services.report(
                .cluster(.quorumLost(ranges: count, total: ranges.count, unreachable: members)))
        case .regained(let span):
            services.report(.cluster(.quorumRegained(seconds: Int(span.components.seconds))))
        }
    }

    /// Ensures that the node registry holds this node's name. A failure is retried at the next
    /// review.
    private func registerOwnName() {
        guard host.nodeRegistry[address.node]?.name != services.options.name,
            !services.cluster.isRegisteringName,
            !isDraining
        else { return }
        let isProposed = change(.setName(address.node, services.options.name)) {
            [unowned self] _, _ in services.cluster.isRegisteringName = false
        }
        services.cluster.isRegisteringName = isProposed
    }

    /// Call about once a second. Returns a line for the log about each node that UDP cannot reach.
    package func describeBlockedGossip(hasLink: (NodeID) -> Bool) -> [String] {
        let linked = host.nodeRegistry.alive.filter { $0 != address.node && hasLink($0) }
        let blocked = services.cluster.blockedGossip.review(linked) {
            services.options.peerDirectory[$0]?.isAlive == false
        }
        return blocked.map {
            "node \($0.rawValue) answers over TCP, but not to gossip over UDP, and so is shown as "
                + "unreachable; open its gossip port for UDP too"
        }
    }

    /// Explains a broken link, or returns nil if the node's shutdown explains it.
    package func describeLinkFailure(to node: NodeID, _ reason: String) -> String? {
        // A front node is admitted before it listens.
        if host.nodeRegistry[node]?.isJoining == true { return nil }
        guard let entry = host.nodeRegistry[node], !entry.name.isEmpty else {
            return "no link to node \(node.rawValue): \(reason)"
        }
        guard services.options.peerDirectory[node]?.announcedStop != entry.epoch || entry.isOver
        else {
            return nil
        }
        return "no link to node \(node.rawValue) (\(entry.name.escapedForLog)): \(reason)"
    }
}

extension NodeRegistry.Node {
    /// An initial member whose first epoch is about to begin is not dead.
    fileprivate var isDeclaredDead: Bool { isOver && epoch.rawValue > 0 }
}

extension RangeDescriptor {
    fileprivate func hasMajority(where isPresent: (NodeID) -> Bool) -> Bool {
        voters.isEmpty || 2 * voters.count(where: isPresent) > voters.count
    }
}
