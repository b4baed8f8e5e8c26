import Base

/// Node liveness. The leader of the `system` range treats each node's lease requests as heartbeats,
/// and writes an entry to the log when a node epoch starts or is fenced.
///
/// ```
///   node --LeaseRequest(system, epoch)--> leader: new epoch -> begin
///   cluster loop --nodeSilent-----------> leader: no lease request either -> fence
///   system log --> node registry on every node --> every host: fences the ended epoch
///                                                  in each range that it leads
/// ```
/// A node that has been fenced learns it the same way and must start a new epoch: see `isOver`.
extension RangeHost {
    /// Whether the cluster has fenced this node's epoch. Nothing that the node does has any effect
    /// then.
    package var isOver: Bool {
        guard let life = nodeRegistry[address.node] else { return false }
        return life.ended >= epoch
    }

    package var clusterView: ClusterView { liveness.view ?? ClusterView() }

    /// Whether this node's voters are behind, or may be because the cluster loop has not told yet.
    package var isCatchingUp: Bool {
        liveness.view?.isCatchingUp ?? (isClustered && nodeRegistry.alive.count > 1)
    }

    /// Whether a node is out of reach. Cheaper than a look at `clusterView`.
    package var hasUnreachablePeers: Bool { liveness.view?.unreachable.isEmpty == false }

    /// Records a node's heartbeat on the leader of `system`, and proposes its epoch if that is new.
    func recordHeartbeat(_ node: NodeID, _ epoch: LivenessEpoch, _ replica: RangeReplica) {
        let change = liveness.recordHeartbeat(from: node, epoch: epoch, in: nodeRegistry, at: now)
        if let change { propose(change, to: replica) }
    }

    /// Handles the cluster loop's report that a node is excluded or silent for `silenceMax`.
    func receiveSilence(_ body: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(body)
        let node = NodeID(try reader.readUInt64(body))
        guard let replica = replicaByID[.system], replica.isLeading,
            let change = liveness.recordSilence(of: node, in: nodeRegistry, at: now)
        else { return }
        propose(change, to: replica)
    }

    /// On the leader of `system`, fences the nodes whose workers have not requested a lease for too
    /// long.
    func fenceStalledNodes(_ replica: RangeReplica) {
        guard replica.isLeading, replica.descriptor.id.store == .system else { return }
        for change in liveness.checkStalls(besides: address.node, in: nodeRegistry, at: now) {
            propose(change, to: replica)
        }
    }

    private func propose(_ change: LivenessTracker.EpochChange, to replica: RangeReplica) {
        let lastHeardAt = liveness.lastHeard(change.node, at: now, time(of: replica))
        enqueue(change.kind, from: address, replica) { writer in
            writer.append(bigEndian: change.node.rawValue)
            writer.append(bigEndian: change.epoch.rawValue)
            writer.append(bigEndian: lastHeardAt.milliseconds)
        }
    }

    /// Handles an update of the node registry from the `system` log.
    func receiveNodeRegistry(_ body: RawSpan) throws(ByteShortage) {
        let update = try NodeRegistry(body)
        // The sender, another node or another loop of this node, may have an older version.
        guard update.version >= nodeRegistry.version else { return }
        guard !update.predatesAdmission(of: address.node, in: epoch) else { return }
        placement.record(update, at: now)
        let begun = update.alive.filter { update[$0]?.epoch != nodeRegistry[$0]?.epoch }
        nodeRegistry = update
        sendBuffer.versions.activate(update.activeVersion)
        reportSoon()
        for replica in replicas where replica.isLeading {
            fenceEnded(in: replica)
            proposeClockSync(of: replica, to: begun)
        }
        liveness.recordRegistryUpdate(update)
    }

    /// Proposes a fence in a range for every ended epoch that the range has not fenced yet.
    func fenceEnded(in replica: RangeReplica) {
        guard replica.descriptor.id.store != .system else { return }
        for (node, life) in nodeRegistry.nodes.sorted(by: { $0.key < $1.key })
        where life.ended > replica.lanes.floor(of: node) {
            fence(node, through: life.ended, in: replica)
        }
    }

    /// Whether an epoch has ended whose fence the range has not applied yet.
    func awaitsFence(_ replica: RangeReplica) -> Bool {
        isClustered && nodeRegistry.nodes.contains { $1.ended > replica.lanes.floor(of: $0) }
    }

    /// Proposes an entry that tells `nodes` the range time. A node that has started a new epoch or
    /// joined the range must learn the time before it becomes leader: see `RangeClock`.
    func proposeClockSync(of replica: RangeReplica, to nodes: [NodeID]) {
        guard replica.descriptor.id.store != .system else { return }
        for node in nodes where node != address.node && replica.members.replica(on: node) != nil {
            guard let life = nodeRegistry[node] else { continue }
            enqueue(.begin, from: address, replica) { writer in
                writer.append(bigEndian: node.rawValue)
                writer.append(bigEndian: life.epoch.rawValue)
            }
        }
    }

    /// Whether a local replica has fenced this epoch, which the node registry may show only later.
    package func hasFenced(_ node: NodeID, _ epoch: LivenessEpoch) -> Bool {
        replicas.contains { $0.lanes.floor(of: node) >= epoch }
    }

    /// Whether the range has fenced this node's earlier epochs. Until then its machine refers to
    /// receivers and owners on workers that may no longer exist.
    func hasFencedEarlierEpochs(_ replica: RangeReplica) -> Bool {
        guard let endedEpoch, replica.descriptor.id.store != .system else { return true }
        return replica.lanes.floor(of: address.node) >= endedEpoch
    }

    /// Whether a query can be served. This node's earlier epochs must be fenced in the range. In a
    /// replicated range, dist and inbox require the same of the sender. Inbox also requires that
    /// the sender is alive and that the owner resync is complete.
    func canServeQuery(_ query: Query, from sender: WorkerAddress, _ replica: RangeReplica) -> Bool
    {
        guard hasFencedEarlierEpochs(replica) else { return false }
        // A query that was waiting for the split's entry would find the machine half divided.
        if isCopying, splits.isPaused(replica) { return false }
        guard isShared(replica) else { return replica.ownerResync == nil }
        let hasFencedSenderEpochs =
            replica.lanes.floor(of: sender.node).rawValue + 1 >= query.epoch.rawValue
        switch replica.descriptor.id.store {
        case .retain, .system: return true
        case .dist: return sender.node == address.node || hasFencedSenderEpochs
        case .inbox:
            return replica.ownerResync == nil && nodeRegistry.isAlive(sender.node, query.epoch)
                && hasFencedSenderEpochs
        }
    }
}
