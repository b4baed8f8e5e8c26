import Base
import KV
import NodeAPI

/// Shows the cluster, and proposes changes of its membership and its settings.
extension AdminHandler {
    func status(_ respond: Responder<ClusterStatus>) { respond(.success(clusterStatus)) }

    var clusterStatus: ClusterStatus {
        let own = services.address.node
        var status = ClusterStatus(of: own)
        status.name = services.options.name
        status.epoch = services.epoch
        status.isClustered = services.host.isClustered
        status.ownVersions = services.sendBuffer.versions
        status.registry = services.host.nodeRegistry
        status.map = services.client.map
        status.view = services.host.clusterView
        status.load = services.host.clusterLoad
        status.leaderless = Set(
            (status.map.all.map(\.id) + [.system]).filter { services.host.isWithoutLeader($0) })
        for node in status.registry.nodes.keys + [own] {
            status.peers[node] = services.options.peerDirectory[node] ?? .init()
            if isReachable(node) { status.reachable.insert(node) }
        }
        status.peers[own]?.clients = UInt32(clamping: services.nodeLoad.clients)
        status.peers[own]?.isDiskFull = services.nodeLoad.isOwnDiskFull
        return status
    }

    /// Whether a node is reachable. The node registry alone is not enough, because it cannot record
    /// a node's death while the `system` range has no quorum.
    func isReachable(_ node: NodeID) -> Bool {
        if node == services.address.node { return true }
        return services.host.nodeRegistry[node]?.isOver == false
            && services.cluster.epoch(of: node) != nil
            && !services.host.clusterView.unreachable.contains(node)
            && services.options.peerDirectory[node]?.isAlive != false
    }

    // MARK: Membership

    func drain(_ node: NodeID, isDrained: Bool, _ respond: @escaping Responder<Void>) {
        changeCluster(.drain(node, isDrained: isDrained), respond)
    }

    func leave(_ node: NodeID, _ respond: @escaping Responder<Void>) {
        changeCluster(.leave(node), respond)
    }

    func remove(_ node: NodeID, isForced: Bool, _ respond: @escaping Responder<Void>) {
        if services.host.isClustered, let known = services.host.nodeRegistry[node],
            known.standing != .gone
        {
            // Reject a live node here instead of when the command is applied: the node could die in
            // between, and a range might need it.
            guard known.isOver else { return respond(.failure(.nodeAlive)) }
            if !isForced, isNeeded(node) { return respond(.failure(.nodeNeeded)) }
        }
        changeCluster(.remove(node), respond)
    }

    /// Whether some range has no quorum without this dead node, as far as the local node knows.
    private func isNeeded(_ node: NodeID) -> Bool {
        services.client.map.all.contains { range in
            let alive = range.voters.count { services.host.nodeRegistry[$0]?.isOver == false }
            return range.voters.contains(node) && 2 * alive <= range.voters.count
        }
    }

    func recover(_ request: RecoveryRequest, _ respond: @escaping Responder<RecoveryResponse>) {
        guard services.host.isClustered else { return respond(.failure(.nodeLast)) }
        recoveryCount += 1
        recoveries[recoveryCount] = respond
        services.sendBuffer.send(
            .recovery, to: WorkerAddress(node: services.address.node, worker: .consensus)
        ) {
            RecoveryMessage.request(recoveryCount, request).encode(into: &$0)
        }
    }

    // MARK: Settings

    func finalize(_ version: ClusterVersion, _ respond: @escaping Responder<Void>) {
        let status = clusterStatus
        guard version > status.activeVersion else { return respond(.success(())) }
        guard status.ownVersions.supported.contains(version) else {
            return respond(.failure(.nodeNeeded))
        }
        changeRegistry(.finalize(version, by: services.address.node), respond)
    }

    func pauseBalancer(_ isPaused: Bool, _ respond: @escaping Responder<Void>) {
        // A standalone node keeps a node registry only if it stores its data on disk.
        guard services.host.isClustered || services.host.isReplicated else {
            return respond(isPaused ? .failure(.memoryStorage) : .success(()))
        }
        changeRegistry(.setBalancerPaused(isPaused), respond)
    }

    func setVoters(of store: StoreKind, to count: Int, _ respond: @escaping Responder<Void>) {
        if !services.host.isClustered, count == 1 { return respond(.success(())) }
        changeCluster(.setVoters(store, count), respond)
    }

    // MARK: The node registry

    private func changeCluster(_ command: NodeRegistryCommand, _ respond: @escaping Responder<Void>)
    {
        guard services.host.isClustered else { return respond(.failure(.nodeLast)) }
        changeRegistry(command, respond)
    }

    func changeRegistry(_ command: NodeRegistryCommand, _ respond: @escaping Responder<Void>) {
        let isProposed = worker.change(command) { response, status in
            switch response {
            case .done: respond(.success(()))
            case .unknown, .gone: respond(.failure(.notFound))
            case .alive: respond(.failure(.nodeAlive))
            case .dead: respond(.failure(.nodeDead))
            case .last: respond(.failure(.nodeLast))
            case .outdated: respond(.failure(.nodeNeeded))
            case .full, .malformed: respond(.failure(.malformed))
            case nil: respond(.failure(AdminFailure(status)))
            }
        }
        if !isProposed { respond(.failure(.busy)) }
    }
}
