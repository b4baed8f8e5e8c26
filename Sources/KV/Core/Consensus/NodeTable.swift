import Base
import Raft

/// The nodes that share groups with this one, and when each was last heard.
///
/// A group in which nothing happens sends nothing, so its followers would not notice that their
/// leader's node has died: one small message between two nodes serves all of their groups.
struct NodeTable {
    /// Ticks of the machine so far.
    private(set) var ticks = 0
    /// In the order of their ids.
    private(set) var nodes: [NodeID] = []
    private var heardAt: [NodeID: Int] = [:]
    /// What each node said last of its replicas.
    private var standings: [NodeID: Standing] = [:]
    /// Nodes that said last that they should not lead: see `ConsensusMachine.shouldShedLeadership`.
    private var unfit: Set<NodeID> = []
    /// This node's clock at the last tick.
    private(set) var wallTime = WallTime.zero
    /// Milliseconds by which it was ahead of each node's when that last said that it lives.
    private var clocksBehind: [NodeID: UInt64] = [:]

    /// Milliseconds that may as well have passed on the way.
    private static let clockTolerance: UInt64 = 2_000

    /// Changes when replicas of a node have ended, or stopped leading, without a word of their own.
    struct Standing: Equatable {
        /// Rises with each start of the node.
        var epoch: LivenessEpoch
        /// Replicas that it gave up in this life.
        var retired: UInt64
    }

    mutating func add(_ members: GroupMembers, besides own: NodeID) {
        for (_, node) in members.nodes where node != own && heardAt[node] == nil {
            heardAt[node] = ticks
            nodes.append(node)
            nodes.sort()
        }
    }

    /// Nodes that belong to the cluster no longer.
    mutating func remove(_ gone: [NodeID]) {
        for node in gone {
            heardAt[node] = nil
            standings[node] = nil
            unfit.remove(node)
            clocksBehind[node] = nil
        }
        nodes.removeAll { heardAt[$0] == nil }
    }

    mutating func hear(_ node: NodeID) { if heardAt[node] != nil { heardAt[node] = ticks } }

    /// False if that is known, or the first that is heard.
    mutating func note(_ standing: Standing, of node: NodeID) -> Bool {
        guard heardAt[node] != nil, standings[node] != standing else { return false }
        return standings.updateValue(standing, forKey: node) != nil
    }

    mutating func note(_ node: NodeID, shouldShedLeadership: Bool) {
        if shouldShedLeadership, heardAt[node] != nil {
            unfit.insert(node)
        } else {
            unfit.remove(node)
        }
    }

    mutating func note(_ time: WallTime, of node: NodeID) {
        guard heardAt[node] != nil else { return }
        let behind = wallTime.milliseconds - min(time, wallTime).milliseconds
        clocksBehind[node] = behind > Self.clockTolerance ? behind : 0
    }

    /// Milliseconds by which this node's clock is ahead of the time that a majority of `voters`,
    /// of which it is one, has reached; of the slowest clock if fewer have been heard.
    func clockLead(over voters: [NodeID]) -> UInt64 {
        let behind = [0] + voters.compactMap { clocksBehind[$0] }.sorted()
        return behind[min(voters.count / 2, behind.count - 1)]
    }

    /// Whether a node is there, and fit to lead.
    func mayLead(_ node: NodeID, electionTicks: Int) -> Bool {
        !unfit.contains(node) && silence(of: node) < electionTicks
    }

    mutating func tick(wallTime: WallTime) {
        ticks += 1
        self.wallTime = wallTime
    }

    /// Ticks since a node was last heard.
    func silence(of node: NodeID) -> Int { ticks - (heardAt[node] ?? ticks) }
}

extension ConsensusMachine {
    func tickPeers(wallTime: WallTime) {
        peers.tick(wallTime: wallTime)
        guard peers.ticks % options.heartbeatTicks == 0 else { return }
        sendNodeHeartbeat()
        reportSilence()
    }

    func sendNodeHeartbeat() {
        for node in peers.nodes {
            sendBuffer.send(.nodeAlive, to: WorkerAddress(node: node, worker: .consensus)) {
                writer in
                writer.append(bigEndian: options.epoch.rawValue)
                writer.append(bigEndian: replicasRetired)
                writer.append(shouldShedLeadership ? 1 : 0)
                writer.append(bigEndian: peers.wallTime.milliseconds)
            }
        }
    }

    /// Groups that stand still behind a leader on a node whose replicas are others now: the leader
    /// may be gone, while its node goes on saying that it lives.
    func receiveAlive(
        _ body: RawSpan, _ reader: inout ByteReader, from node: NodeID
    ) throws(ByteShortage) {
        let standing = NodeTable.Standing(
            epoch: LivenessEpoch(try reader.readUInt64(body)), retired: try reader.readUInt64(body))
        peers.note(node, shouldShedLeadership: try reader.readUInt8(body) == 1)
        peers.note(WallTime(milliseconds: try reader.readUInt64(body)), of: node)
        guard peers.note(standing, of: node) else { return }
        for group in groups.values.sorted(by: { $0.range < $1.range })
        where group.node.isQuiescent && group.node(of: group.node.leader) == node {
            group.node.wake()
            markDirty(group)
        }
    }

    /// Who leads `system` writes down whose life is over: see `RangeHost+Liveness`. A new leader
    /// has listened to everybody all along, so that nobody gets a second time of grace.
    private func reportSilence() {
        guard let group = groups[.system], group.node.role == .leader else { return }
        let limit = Int(RangeLimits.silenceMax.nanoseconds / options.tick.nanoseconds)
        for node in peers.nodes where peers.silence(of: node) >= limit {
            sendBuffer.send(.nodeSilent, to: group.home) { $0.append(bigEndian: node.rawValue) }
        }
    }

    /// Ticks since the node of a group's leader was last heard; 0 where that does not matter.
    private func silence(ofLeaderOf group: RangeGroup) -> Int {
        guard let leader = group.node(of: group.node.leader), leader != address.node else {
            return 0
        }
        return peers.silence(of: leader)
    }

    /// A group that stands still behind a leader whose node is silent must look for another. The
    /// others find that out within two heartbeats: whom they ask for votes before, refuses.
    func wakeOrphan(_ group: RangeGroup) {
        let silence = silence(ofLeaderOf: group)
        guard silence >= options.electionTicks + 2 * options.heartbeatTicks else { return }
        group.node.wake(afterSilence: silence)
    }

    /// A group that stands still says nothing to a replica that begins anew. A voter hears of the
    /// leader by asking for votes; a learner may not, so it says that it is there, at once and then
    /// with each election timeout. Any message starts the group's clock, and its leader speaks.
    func seekLeader(of group: RangeGroup) {
        let own = group.node.id
        guard group.node.leader == .none,
            group.members.configuration.learners.ids.contains(own),
            (peers.ticks - group.heardAt) % options.electionTicks == 1
        else { return }
        for (replica, _) in group.members.nodes where replica != own {
            send(
                RaftMessage(.heartbeatResponse, to: replica, from: own, term: group.node.term),
                of: group)
        }
    }

    /// A message comes for a group that stands still: its clock goes on as if it had never stopped.
    func wake(_ group: RangeGroup) {
        group.node.wake(afterSilence: silence(ofLeaderOf: group))
    }
}

// MARK: - Reads

extension ConsensusMachine {
    /// Questions wait in the home until a majority has said that nobody else leads. A home whose
    /// replica does not lead any more hears so, and refuses them.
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
