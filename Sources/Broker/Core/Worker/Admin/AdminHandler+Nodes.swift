import Base
import KV
import NodeAPI

/// Lists the nodes of the cluster, and proposes changes of membership.
extension AdminHandler {
    /// The nodes of the cluster as known to this node. A standalone node lists only itself.
    var nodeList: [AdminNode] {
        // A standalone node may have a registry on disk from a time when it was clustered.
        var nodeRegistry =
            services.host.isClustered
            ? services.host.nodeRegistry.nodes.filter { $0.value.standing != .gone } : [:]
        if nodeRegistry.isEmpty {
            var own = NodeRegistry.Node()
            own.epoch = services.epoch
            own.isOver = false
            nodeRegistry[services.address.node] = own
        }
        let ranges = services.client.map.all
        var itself = services.options.peerDirectory[services.address.node] ?? .init()
        itself.clients = UInt32(clamping: services.nodeLoad.clients)
        itself.isDiskFull = services.nodeLoad.isOwnDiskFull
        return nodeRegistry.sorted { $0.key < $1.key }.map { node, known in
            AdminNode(
                node: node,
                name: node == services.address.node ? services.options.name : known.name,
                address: known.address?.description ?? "", epoch: known.epoch,
                state: known.isOver ? .down : known.isLeaving ? .leaving : .up,
                isAnswering: node == services.address.node, isDrained: known.isDrained,
                isReachable: isReachable(node),
                rangesLed: UInt32(ranges.count { $0.leader?.node == node }),
                rangesVoted: UInt32(ranges.count { $0.voters.contains(node) }),
                rangesFollowed: UInt32(ranges.count { $0.learners.contains(node) }),
                itself: node == services.address.node
                    ? itself : services.options.peerDirectory[node] ?? .init(),
                role: known.role)
        }
    }

    func changeNode(_ command: NodeRegistryCommand, _ ticket: UInt64) {
        guard services.host.isClustered else { return respond(ticket, .refused(.nodeLast)) }
        if !worker.change(command, .admin(ticket)) { respond(ticket, .refused(.busy)) }
    }

    /// Evicts a dead node. If a range has no quorum without the node, eviction requires `isForced`,
    /// because the node may come back.
    func removeNode(_ node: NodeID, isForced: Bool, _ ticket: UInt64) {
        if services.host.isClustered, let known = services.host.nodeRegistry[node],
            known.standing != .gone
        {
            // Reject a live node here instead of when the command is applied: the node could die in
            // between, and a range might need it.
            guard known.isOver else { return respond(ticket, .refused(.nodeAlive)) }
            if !isForced, isNeeded(node) { return respond(ticket, .refused(.nodeNeeded)) }
        }
        changeNode(.remove(node), ticket)
    }

    /// Whether some range has no quorum without this dead node, as far as the local node knows.
    private func isNeeded(_ node: NodeID) -> Bool {
        services.client.map.all.contains { range in
            let alive = range.voters.count { services.host.nodeRegistry[$0]?.isOver == false }
            return range.voters.contains(node) && 2 * alive <= range.voters.count
        }
    }

    func recover(_ request: RecoveryRequest, _ ticket: UInt64) {
        guard services.host.isClustered else { return respond(ticket, .refused(.nodeLast)) }
        recoveryCount += 1
        recoveries[recoveryCount] = ticket
        services.sendBuffer.send(
            .recovery, to: WorkerAddress(node: services.address.node, worker: .consensus)
        ) {
            RecoveryMessage.request(recoveryCount, request).encode(into: &$0)
        }
    }

    static func response(
        to response: NodeRegistryResponse?, _ status: CompletionStatus
    ) -> AdminResponse {
        switch response {
        case .done: .done
        case .unknown, .gone: .refused(.notFound)
        case .alive: .refused(.nodeAlive)
        case .dead: .refused(.nodeDead)
        case .last: .refused(.nodeLast)
        case .outdated: .refused(.nodeNeeded)
        case .full, .malformed: .refused(.malformed)
        case nil: .refused(status == .unavailable ? .unavailable : .unknown)
        }
    }
}
