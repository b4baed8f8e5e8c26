import Base

/// Lives of nodes: the leader of the `system` range hears of every node by its requests for a
/// lease, and writes into the log when one begins, or has ended.
///
/// ```
///  node --LeaseRequest(system, epoch)--> leader: new epoch -> begin
///  cluster loop --nodeSilent-----------> leader: no lease either -> fence
///  log of system --> RosterMachine at every node --roster--> every host: fences the ended life
///                                                              in each range that it leads
/// ```
/// A node whose own life is over hears so as well and must begin another: `isOver`.
extension RangeHost {
    /// This node's life was ended by the others: nothing that it does counts any more.
    package var isOver: Bool {
        guard let life = nodeRegistry[address.node] else { return false }
        return life.ended >= epoch
    }

    /// The leader of `system` has heard of a node.
    func recordHeartbeat(_ node: NodeID, _ epoch: LivenessEpoch, _ replica: RangeReplica) {
        let change = liveness.recordHeartbeat(from: node, epoch: epoch, in: nodeRegistry, at: now)
        if let change { propose(change, to: replica) }
    }

    /// The cluster loop has heard nothing of a node for `silenceMax`.
    func receiveSilence(_ body: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(body)
        let node = NodeID(try reader.readUInt64(body))
        guard let replica = replicaByID[.system], replica.isLeading,
            let change = liveness.recordSilence(of: node, in: nodeRegistry, at: now)
        else { return }
        propose(change, to: replica)
    }

    /// Ends the lives of those whose workers the leader of `system` has not heard for long.
    func checkLiveness(_ replica: RangeReplica) {
        guard replica.isLeading, replica.descriptor.id.store == .system else { return }
        for node in nodeRegistry.alive where node != address.node {
            if let change = liveness.checkStall(of: node, in: nodeRegistry, at: now) {
                propose(change, to: replica)
            }
        }
    }

    private func propose(_ change: LivenessTracker.EpochChange, to replica: RangeReplica) {
        enqueue(change.kind, from: address, replica) { writer in
            writer.append(bigEndian: change.node.rawValue)
            writer.append(bigEndian: change.epoch.rawValue)
        }
    }

    /// The log of `system` has changed who lives.
    func receiveNodeRegistry(_ body: RawSpan) throws(ByteShortage) {
        let update = try NodeRegistry(body)
        // Another node, or another loop of this one, may be behind.
        guard update.version >= nodeRegistry.version else { return }
        placement.record(update, hasChanged: update != nodeRegistry, at: now)
        let begun = update.alive.filter { update[$0]?.epoch != nodeRegistry[$0]?.epoch }
        nodeRegistry = update
        reportSoon()
        for replica in replicas where replica.isLeading {
            fenceEnded(in: replica)
            tellTime(of: replica, to: begun)
        }
        liveness.recordRegistryUpdate()
    }

    /// Tells a range of every life that is over and that it still takes for one.
    func fenceEnded(in replica: RangeReplica) {
        guard replica.descriptor.id.store != .system else { return }
        for (node, life) in nodeRegistry.nodes.sorted(by: { $0.key < $1.key })
        where life.ended > replica.lanes.floor(of: node) {
            fence(node, through: life.ended, in: replica)
        }
    }

    /// Nodes that have begun a life, or come to replicate a range, learn its time before they may
    /// lead it: see `RangeClock`.
    func tellTime(of replica: RangeReplica, to nodes: [NodeID]) {
        guard replica.descriptor.id.store != .system else { return }
        for node in nodes where node != address.node && replica.members.replica(on: node) != nil {
            guard let life = nodeRegistry[node] else { continue }
            enqueue(.begin, from: address, replica) { writer in
                writer.append(bigEndian: node.rawValue)
                writer.append(bigEndian: life.epoch.rawValue)
            }
        }
    }

    /// Whether the range has heard that earlier lives of this node are over. Until then its machine
    /// knows of receivers and owners on workers that there may be no more.
    func hasFencedEarlierEpochs(_ replica: RangeReplica) -> Bool {
        guard let endedEpoch, replica.descriptor.id.store != .system else { return true }
        return replica.lanes.floor(of: address.node) >= endedEpoch
    }

    /// A question may be put to the machine: its asker's life has begun and the ones before are
    /// over here too, as are those of this node, and every owner is known.
    func mayAsk(_ query: Query, from sender: WorkerAddress, _ replica: RangeReplica) -> Bool {
        guard hasFencedEarlierEpochs(replica) else { return false }
        guard isShared(replica) else { return true }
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
