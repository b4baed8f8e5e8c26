import Base
import KV

/// A node that asks to join. A front node has no ID yet.
package enum Joiner {
    case storing(NodeID)
    case front(FrontRequest)
}

/// Cluster membership: receives the node registry from the `system` range, proposes this node's
/// changes to it, and admits nodes that want to join.
///
/// ```
///   new node --hello from an unknown node--> any worker --admit--> system range
///   system range --node registry--> every loop of every node
/// ```
/// Each loop then opens links to the new node, and range leaders give it replicas
/// (`RangeHost+Placement`). A node that has no replica of `system` yet receives the registry from
/// any node that it has a link to.
extension Worker {
    func receiveNodeRegistry(_ body: RawSpan, from sender: WorkerAddress) {
        guard heeds(sender.node) else { return }
        let (known, version) = (configurationDifferences, host.nodeRegistry.version)
        host.receive(.nodeRegistry, body, from: sender, now: now)
        let differences = configurationDifferences
        if !differences.allSatisfy(known.contains) {
            services.report(.clusterConfigurationDiffers(differences: differences))
        }
        if sender.node != address.node {
            // Every worker that publishes a dead node's wills sends the registry ahead of them.
            guard host.nodeRegistry.version > version || address.worker == WorkerIndex(0) else {
                return
            }
            broadcastToLoops(.nodeRegistry) { $0.append(body) }
        }
        services.port.nodeRegistryChanged(host.nodeRegistry)
        applyNodeEpochs()
        connectionHandler.reviewSessionsOfOldVersion()
        services.updateDrainState()
        router.reviewRepair()
        registerOwnAddress()
        registerOwnZoneAndRole()
        registerOwnVersions()
        reviewMembership()
    }

    /// The options of this node that the cluster overrides. Only the first worker reports them.
    private var configurationDifferences: [String] {
        guard address.worker == WorkerIndex(0), services.options.isClustered else { return [] }
        return host.nodeRegistry.differences(
            voters: services.options.votersMax, copies: services.options.copiesMax)
    }

    /// Ensures that the node registry holds this node's zone and role. Runs on the first worker
    /// only. A duplicate changes nothing, and so causes no further registry update.
    private func registerOwnZoneAndRole() {
        guard address.worker == WorkerIndex(0), services.options.isClustered,
            let known = host.nodeRegistry[address.node]
        else { return }
        let command: NodeRegistryCommand
        if known.zone != services.options.zone {
            command = .setZone(address.node, services.options.zone)
        } else if host.isKnown, host.nodeRegistry.lacksRole(services.options.role, of: address.node)
        {
            command = .setRole(address.node, services.epoch, services.options.role)
        } else {
            return
        }
        _ = change(command) { [unowned self] response, _ in
            if response == nil { registerOwnZoneAndRole() }
        }
    }

    /// Sends a message to every other loop of this node.
    private func broadcastToLoops(_ kind: MessageKind, _ write: (inout ByteWriter) -> Void) {
        for worker in 0..<host.workers {
            let loop = WorkerAddress(node: address.node, worker: WorkerIndex(UInt16(worker)))
            sendBuffer.send(kind, to: loop, write)
        }
        sendBuffer.send(kind, to: WorkerAddress(node: address.node, worker: .consensus), write)
    }

    // MARK: Node addresses

    /// Ensures that the node registry holds this node's address. Runs on the first worker only.
    func registerOwnAddress() {
        guard address.worker == WorkerIndex(0), !services.cluster.isRegistering,
            services.options.role != .front || host.isKnown,
            let advertised = services.options.initialMembers[address.node],
            host.nodeRegistry[address.node]?.address != advertised
        else { return }
        let isBootstrapped = host.nodeRegistry.votersMax > 0
        let command: NodeRegistryCommand =
            isBootstrapped
            ? .admit(address.node, advertised)
            : .found(
                services.options.initialMembers.sorted { $0.key < $1.key }.map {
                    ($0.key, $0.value)
                },
                votersMax: services.options.votersMax, copiesMax: services.options.copiesMax)
        let isProposed = change(command) { [unowned self] response, _ in
            services.cluster.endRegistering()
            // A successful change comes back as a registry update. If there was no response, retry.
            if response == nil { registerOwnAddress() }
        }
        if isProposed { services.cluster.beginRegistering() }
    }

    /// Sends the node registry to a node whose link has just opened, because it may not know the
    /// other nodes yet.
    package func sendNodeRegistry(to node: NodeID) {
        guard address.worker == WorkerIndex(0), !host.nodeRegistry.nodes.isEmpty else { return }
        sendBuffer.send(.nodeRegistry, to: WorkerAddress(node: node, worker: WorkerIndex(0))) {
            host.nodeRegistry.encode(into: &$0)
        }
    }

    /// Passes a node's listen address to all loops. Called when the node has opened a link and
    /// stated its address, or has responded at that address as a seed. The node registry may be out
    /// of date or not available yet.
    package func nodeAddressLearned(_ node: NodeID, from address: ListenAddress) {
        let moved = MovedNode(node: node, address: address)
        broadcastToLoops(.nodeMoved) { moved.encode(into: &$0) }
    }

    func receiveMove(_ body: RawSpan) {
        guard let moved = try? MovedNode(body) else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        services.port.nodeMoved(moved)
    }

    /// Proposes to admit a node that has this cluster's key but is not in the node registry. The
    /// node retries until it is admitted. Returns what this node waits for if it admits nobody: a
    /// joiner would make it ready, and both would serve the wrong cluster.
    @discardableResult
    package func nodeRequestedJoin(_ joiner: Joiner, from address: ListenAddress) -> String? {
        let obstacle = joinObstacle
        if obstacle == nil, host.nodeRegistry.votersMax > 0 { admit(joiner, from: address) }
        return obstacle
    }

    /// What this node waits for before it admits another, if anything.
    package var joinObstacle: String? {
        services.nodeLoad.otherCluster.obstacle(host.nodeRegistry, now: now)
    }

    private func admit(_ joiner: Joiner, from address: ListenAddress) {
        switch joiner {
        case .storing(let node):
            if host.nodeRegistry[node] == nil { _ = change(.admit(node, address)) { _, _ in } }
        case .front(let request):
            guard host.isKnown, services.cluster.fronts.beginAdmission(request, host.nodeRegistry)
            else { return }
            let end = { [unowned self] in services.cluster.fronts.endAdmission(request) }
            if !change(.admitFront(request, address), then: { _, _ in end() }) { end() }
        }
    }

    /// Whether this node may leave, as far as this worker's ranges are concerned. A node that
    /// changes its role has just started, and may be a voter of ranges that it has not received.
    package var hasHandedOver: Bool {
        guard host.isReady, host.isVoterInNoRange else { return false }
        guard host.nodeRegistry[address.node]?.isRejoining == true else { return true }
        return !host.isCatchingUp && !client.map.all.contains { $0.voters.contains(address.node) }
            && StoreKind.allCases.allSatisfy { client.map.tiling($0, .all) != nil }
    }

    /// Tells the `system` range that this node has left, and retries until the node registry shows
    /// it. Called when no range on any worker of this node needs the node's vote. Only after that
    /// does the end of this node epoch also end the node's membership.
    package func proposeNodeLeft() {
        guard host.nodeRegistry[address.node]?.standing == .leaves else { return }
        let retry = { [unowned self] in
            services.retryLater { [unowned self] in proposeNodeLeft() }
        }
        let isProposed = change(.left(address.node)) { response, _ in
            if response != .done { retry() }
        }
        if !isProposed { retry() }
    }

    // MARK: Registry changes

    /// Returns false if the proposal was rejected; `handle` is then not called. The response is nil
    /// if the `system` range has given none.
    func change(
        _ command: NodeRegistryCommand,
        then handle: @escaping (NodeRegistryResponse?, CompletionStatus) -> Void
    ) -> Bool {
        services.propose(.system, NodeRegistryCommand.key) {
            command.encode(into: &$0)
        } then: { completion, result in
            let bytes = completion.status == .done ? result.array : []
            let response = bytes.count == 1 ? NodeRegistryResponse(rawValue: bytes[0]) : nil
            handle(response, completion.status)
        }
    }
}
