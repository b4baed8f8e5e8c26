import Base
import Raft

/// The peers that share Raft groups with this node, and when each was last heard from.
///
/// A quiescent group sends nothing, so its followers would not notice that the leader's node has
/// died. One small heartbeat between two nodes covers all the groups that they share.
struct NodeTable {
    /// The number of ticks of the consensus machine so far.
    private(set) var ticks = 0
    /// Sorted by ID.
    private(set) var nodes: [NodeID] = []
    /// The tick at which each peer was added, or was last heard through a detour.
    private var heardAt: [NodeID: Int] = [:]
    /// The tick of the last frame on each peer's own link.
    private var heardDirectlyAt: [NodeID: Int] = [:]
    let connectivity = Connectivity()
    /// The replica status that each peer last reported.
    private var standings: [NodeID: Standing] = [:]
    /// Peers whose last heartbeat said that they are unfit.
    private var unfit: [NodeID: Unfitness] = [:]
    private var crashes: [NodeID: CrashSeries] = [:]
    /// Peers whose last heartbeat said that this node crashes repeatedly.
    private var crashWitnesses: Set<NodeID> = []
    /// In the fitness byte of a heartbeat: the receiver is in a crash loop.
    private static let crashLoopBit: UInt8 = 0x80

    /// Changes when replicas on a node have been removed or have lost leadership without sending a
    /// message themselves.
    struct Standing: Equatable {
        /// Rises with each start of the node.
        var epoch: LivenessEpoch
        /// The number of replicas that the node has removed in this epoch.
        var retired: UInt64
    }

    mutating func add(_ members: GroupMembers, besides own: NodeID) {
        // Front nodes are peers exactly while the registry has them as members.
        let nodeRegistry = connectivity.links.nodeRegistry
        for (_, node) in members.nodes where node != own && !nodeRegistry.isFront(node) {
            add(node)
        }
    }

    mutating func add(_ node: NodeID) {
        guard heardAt[node] == nil else { return }
        heardAt[node] = ticks
        nodes.append(node)
        nodes.sort()
    }

    /// Forgets nodes that have left the cluster.
    mutating func remove(_ gone: [NodeID]) {
        for node in gone {
            heardAt[node] = nil
            heardDirectlyAt[node] = nil
            standings[node] = nil
            unfit[node] = nil
            crashes[node] = nil
            crashWitnesses.remove(node)
        }
        nodes.removeAll { heardAt[$0] == nil }
    }

    mutating func hear(_ node: NodeID) { if heardAt[node] != nil { heardDirectlyAt[node] = ticks } }

    mutating func hearIndirectly(_ node: NodeID) { heardAt[node]? = ticks }

    /// The peers whose own links have been silent for fewer than `limit` ticks, sorted by ID.
    func heardDirectly(within limit: Int) -> [NodeID] {
        nodes.filter { node in heardDirectlyAt[node].map { ticks - $0 < limit } ?? false }
    }

    /// Records a peer's status. Returns false if it is unchanged or is the first one received.
    mutating func note(_ standing: Standing, of node: NodeID) -> Bool {
        guard heardAt[node] != nil, standings[node] != standing else { return false }
        return standings.updateValue(standing, forKey: node) != nil
    }

    // MARK: Fitness

    /// The fitness byte of a heartbeat to `node`, from a node whose own state is `own`.
    func fitnessByte(_ own: Unfitness?, for node: NodeID, at time: Duration) -> UInt8 {
        let isLooping = crashes[node]?.isLooping(at: time) == true
        return (own?.code ?? 0) | (isLooping ? Self.crashLoopBit : 0)
    }

    /// Records the fitness byte of a peer's heartbeat. Call it before noting the peer's standing.
    mutating func note(
        fitnessByte: UInt8, of node: NodeID, in epoch: LivenessEpoch, at time: Duration
    ) {
        guard heardAt[node] != nil else { return }
        let mayHaveStopped = unfit[node]?.reason == .stopping || unfit[node]?.reason == .unknown
        if let known = standings[node], known.epoch < epoch, !mayHaveStopped {
            crashes[node, default: CrashSeries()].recordCrash(at: time)
        }
        unfit[node] = Unfitness(code: fitnessByte & ~Self.crashLoopBit)
        if fitnessByte & Self.crashLoopBit != 0 {
            crashWitnesses.insert(node)
        } else {
            crashWitnesses.remove(node)
        }
    }

    /// Nil if the peer is fit. A drain is taken from the registry too, because 0.6.0 does not
    /// report it.
    func unfitness(of node: NodeID) -> Unfitness? {
        if let reported = unfit[node], reported.reason != .unknown { return reported }
        let isDrained = connectivity.links.nodeRegistry[node]?.isDrained == true
        return isDrained ? Unfitness(.drained) : unfit[node]
    }

    /// Whether a peer says that this node crashes repeatedly.
    func reportsCrashLoop(_ node: NodeID) -> Bool { crashWitnesses.contains(node) }

    /// Whether a node is reachable and fit.
    func mayLead(_ node: NodeID, electionTicks: Int) -> Bool {
        unfitness(of: node) == nil && silence(of: node) < electionTicks
    }

    // MARK: Time

    mutating func tick() { ticks += 1 }

    /// Ticks since a node was last heard.
    func silence(of node: NodeID) -> Int {
        ticks - max(heardAt[node] ?? ticks, heardDirectlyAt[node] ?? 0)
    }
}

extension ConsensusMachine {
    func tickPeers(now: Instant, wallTime: WallTime) {
        peers.tick()
        health.clocks.tick(now: now, wallTime: wallTime)
        guard peers.ticks % options.heartbeatTicks == 0 else { return }
        reviewHealth(at: now)
        reviewConnectivity()
        reviewFullPeers()
        sendHeartbeat()
        reportSilence()
    }

    /// The leader of `system` gets every heartbeat, because it fences a node for its silence.
    func sendHeartbeat() {
        guard !peers.nodes.isEmpty else { return }
        let turn = peers.ticks / options.heartbeatTicks
        let isForAll = fitness.unfitness != nil || turn % connectivity.heartbeatStride == 0
        let time = options.tick * peers.ticks
        let leader = groups[.system].flatMap { $0.node(of: $0.node.leader) }
        for node in peers.nodes where isForAll || node == leader {
            sendBuffer.send(.nodeAlive, to: WorkerAddress(node: node, worker: .consensus)) {
                writer in
                writer.append(bigEndian: options.epoch.rawValue)
                writer.append(bigEndian: replicasRetired)
                writer.append(peers.fitnessByte(fitness.unfitness, for: node, at: time))
                writer.append(bigEndian: health.clocks.clusterTime.milliseconds)
                connectivity.links.appendReports(for: node, turn: turn, to: &writer)
            }
        }
    }

    /// Handles a peer's heartbeat. If the peer has restarted or removed replicas, wakes the
    /// quiescent groups that it leads: their leader may be gone although the node keeps sending
    /// heartbeats.
    func receiveAlive(
        _ body: RawSpan, _ reader: inout ByteReader, from node: NodeID
    ) throws(ByteShortage) {
        let standing = NodeTable.Standing(
            epoch: LivenessEpoch(try reader.readUInt64(body)), retired: try reader.readUInt64(body))
        // A node that has lost its `system` replica knows only the members of its other ranges. The
        // rest would exclude it for its silence, and it would never get a new replica.
        if connectivity.links.nodeRegistry.version == 0, !peers.nodes.isEmpty { peers.add(node) }
        peers.note(
            fitnessByte: try reader.readUInt8(body), of: node, in: standing.epoch,
            at: options.tick * peers.ticks)
        health.clocks.record(
            clusterTime: WallTime(milliseconds: try reader.readUInt64(body)), of: node)
        var beginsStop = false
        while !reader.isAtEnd {
            let report = try LinkReport(body, reader: &reader)
            connectivity.links.record(report, from: node)
            if report.isStopping, !connectivity.links.stopping.contains(report.node) {
                beginsStop = true
            }
        }
        // This node may be stopped next, before its next heartbeat. Its workers must know by then
        // that the quorum needs it.
        if beginsStop { reviewConnectivity() }
        guard peers.note(standing, of: node) else { return }
        for group in groups.values
        where group.node.isQuiescent && group.node(of: group.node.leader) == node {
            group.node.wake()
            // A leader that still exists must wake too, or its followers would depose it.
            requestHeartbeat(from: group.node.leader, in: group)
            markDirty(group)
        }
    }

    /// A quiescent leader that gets this unsolicited response wakes up, and sends heartbeats.
    private func requestHeartbeat(from replica: ReplicaID, in group: RangeGroup) {
        let (own, term) = (group.node.id, group.node.term)
        send(RaftMessage(.heartbeatResponse, to: replica, from: own, term: term), of: group)
    }

    /// Reports silent and excluded nodes to the home worker of the `system` leader, which fences
    /// them: see `RangeHost+Liveness`. Every node tracks heartbeats all the time, so a change of
    /// leader does not restart a node's grace period.
    private func reportSilence() {
        guard let group = groups[.system], group.node.role == .leader else { return }
        let limit = Int(RangeLimits.silenceMax.nanoseconds / options.tick.nanoseconds)
        for node in peers.nodes
        where connectivity.shouldFence(node, isSilent: peers.silence(of: node) >= limit) {
            sendBuffer.send(.nodeSilent, to: group.home) { $0.append(bigEndian: node.rawValue) }
        }
    }

    /// Ticks since the node of a group's leader was last heard from, or 0 if the leader is local or
    /// unknown.
    private func silence(ofLeaderOf group: RangeGroup) -> Int {
        guard let leader = group.node(of: group.node.leader), leader != address.node else {
            return 0
        }
        return peers.silence(of: leader)
    }

    /// Whether this tick must check the quiescent groups too. It must when a peer has just fallen
    /// silent, and once per election timeout for `checkMembership`.
    var mustVisitQuiescentGroups: Bool {
        let wakingTicks = options.electionTicks...options.electionTicks + 2 * options.heartbeatTicks
        return peers.ticks % options.electionTicks == 0
            || peers.nodes.contains { wakingTicks.contains(peers.silence(of: $0)) }
    }

    /// Wakes a quiescent group whose leader's node is silent, so that it can elect a new leader. It
    /// waits two extra heartbeats, because the other members may take that long to notice and would
    /// reject a vote request until then.
    func wakeIfLeaderSilent(_ group: RangeGroup) {
        let silence = silence(ofLeaderOf: group)
        guard silence >= options.electionTicks + 2 * options.heartbeatTicks else { return }
        group.node.wake(afterSilence: silence)
    }

    /// Helps a restarted learner find its leader, since a quiescent group sends it nothing. A voter
    /// finds the leader by requesting votes, which a learner may not do. The learner therefore
    /// sends a heartbeat response, immediately and then once per election timeout. Any message
    /// wakes the group, and the leader then sends heartbeats.
    func seekLeader(of group: RangeGroup) {
        let own = group.node.id
        guard group.node.leader == .none,
            group.members.configuration.learners.ids.contains(own),
            (peers.ticks - group.heardAt) % options.electionTicks == 1
        else { return }
        for (replica, _) in group.members.nodes where replica != own {
            requestHeartbeat(from: replica, in: group)
        }
    }

    /// Wakes a quiescent group that received a message. Its election timer continues as if it had
    /// never stopped.
    func wake(_ group: RangeGroup) {
        group.node.wake(afterSilence: silence(ofLeaderOf: group))
    }
}

// MARK: - Reads

extension ConsensusMachine {
    /// Starts a read-index request. Queries wait in the home worker until a quorum has confirmed
    /// that this replica is still the leader. If it is not, the home worker learns that from the
    /// leadership change and rejects them.
    func read(_ request: ReadPermit) {
        guard let group = groups[request.range], group.node.role == .leader else { return }
        group.node.read(request.number)
        markDirty(group)
    }

    func permit(_ state: ReadState, _ group: RangeGroup) {
        sendBuffer.send(.readPermit, to: group.home) { writer in
            ReadPermit(range: group.range, number: state.context, index: state.index)
                .encode(into: &writer)
        }
    }
}
