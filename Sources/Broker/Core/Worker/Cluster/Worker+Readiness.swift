import Base
import KV

/// Whether this worker can serve clients, and what it is still waiting for.
extension Worker {
    /// Whether every range homed on this worker has a leader, and this node knows all routes, has
    /// caught up and is in the serving majority.
    package var isReady: Bool {
        host.isReady && now < router.leaseExpiresAt && services.draining.service == .serving
            && !host.isCatchingUp && roleObstacle == nil && !awaitsRepair
            && StoreKind.allCases.allSatisfy(knowsRanges)
    }

    /// One half of a split can be known before the other. That leaves a gap in the map, which is
    /// tolerated for `RangeLimits.mapGapTimeMax`.
    private func knowsRanges(of store: StoreKind) -> Bool {
        guard client.map.tiling(store, .all) == nil else { return true }
        let hasRoutes = client.hasOnlyRecentGaps(in: store, at: now)
        if hasRoutes { CoverageMark.gapInRangeMap.reach() }
        return hasRoutes
    }

    /// The first thing that `isReady` is waiting for, as text for the log.
    package var obstacle: String? {
        if host.clusterView.excluded.contains(address.node) { return "links to all serving nodes" }
        return leaderless.first.map { "a leader of \($0)" } ?? obstacles.first
            ?? (host.isCatchingUp ? "this node's replicas to catch up" : nil)
    }

    /// What the node is waiting for, other than range leaders, as human-readable text.
    package var obstacles: [String] {
        var obstacles: [String] = []
        if isRecovering { obstacles.append("range recovery to finish") }
        if !host.isKnown { obstacles.append("the cluster to register this node") }
        if awaitsRepair {
            obstacles.append("the repair of routes and queues after a recovery or a restore")
        } else if now >= router.leaseExpiresAt {
            obstacles.append("a lease on the routes")
        }
        if awaitsVotes { obstacles.append("the votes of the node that this one replaces") }
        if host.isDiskExhausted { obstacles.append("free space on the disk, which has none left") }
        if host.isStoreFailing {
            obstacles.append("the state store, which cannot write (the log names the error)")
        }
        if let roleObstacle { obstacles.append(roleObstacle) }
        if let text = services.nodeLoad.otherCluster.obstacle(host.nodeRegistry, now: now) {
            obstacles.append(text)
        }
        return obstacles
    }

    private var awaitsRepair: Bool {
        router.awaitsRepair
    }

    private var roleObstacle: String? {
        guard !services.nodeLoad.awaitsPeerStorage else {
            return "gossip from a node that stores data (is the gossip port open for TCP and UDP?)"
        }
        return host.nodeRegistry.obstacle(to: services.options.role, of: address.node)
    }

    /// Whether a range still counts on the dead node whose place this node has taken.
    private var awaitsVotes: Bool {
        host.nodeRegistry.successors.contains { dead, successor in
            successor == address.node
                && client.map.all.contains {
                    $0.voters.contains(dead) && !$0.voters.contains(successor)
                }
        }
    }

    /// The names of ranges without a leader, and of stores in which some keys have no known range.
    package var leaderless: [String] {
        let view = host.clusterView
        return StoreKind.allCases.flatMap { store -> [String] in
            let unled = client.map[store].filter {
                // The home of a local replica knows for how long it has had no leader. A remote
                // range that only a response has named was just split off, and is electing one.
                let isUnusable =
                    ($0.leader?.node).map(view.excluded.contains)
                    ?? (!$0.hasReplica(on: address.node)
                        && host.map.descriptor($0.id).map { $0.leader == nil } == true)
                return isUnusable || host.isWithoutLeader($0.id, overdueAt: now)
                    || remoteRanges.isSilent($0, at: now) || view.lacksQuorum($0)
            }.map { "\(store) range \($0.id.number)" }
            return unled + (knowsRanges(of: store) ? [] : ["part of the \(store) store"])
        }
    }
}
