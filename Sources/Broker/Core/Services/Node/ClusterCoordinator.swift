import Base
import KV

/// A worker's view of the other nodes, and of the cluster operations that this node takes part in.
///
/// Owned by one worker. It has one entry per node and one per inbox range, and is empty on a node
/// that belongs to no cluster.
struct ClusterCoordinator: ~Copyable {
    /// The newest epoch of each other node that a link or the node registry has reported.
    private var peerEpochs: [NodeID: LivenessEpoch] = [:]
    /// Nodes whose newest known epoch has ended.
    private var lostPeers: Set<NodeID> = []
    /// The unregistered epochs of nodes that are out of reach. Each counts again as soon as its
    /// node is reached, which is before it can serve clients.
    private var epochsSetAside: [NodeID: LivenessEpoch] = [:]
    /// The last leader of each inbox range that requested an owner resync.
    private var resyncLeaders: [RangeID: (term: UInt64, leader: WorkerAddress, at: Instant)] = [:]
    var ownerScans = OwnerScans()
    /// A proposal to register this node's address is in flight.
    private(set) var isRegistering = false
    /// A proposal to register this node's name is in flight.
    var isRegisteringName = false
    /// A proposal about this node's cluster versions is in flight, or has just ended.
    var isRegisteringVersions = false
    var membership = MembershipWatch()
    var fronts = FrontMembership()
    var brokenLinks = BrokenLinkWatch()
    var blockedGossip = BlockedGossipWatch()
    var quorum = QuorumWatch()
    /// Ranges that lost their quorum are being recovered. The node restarts afterwards.
    private(set) var isRecovering = false
    /// When a recovery last asked this worker for its replicas.
    private var recoveryInquiryAt: Instant?

    // MARK: Peers

    func epoch(of node: NodeID) -> LivenessEpoch? { peerEpochs[node] }

    /// Whether the node's process has ended and no later one is known.
    @inline(__always)
    func isLost(_ node: NodeID) -> Bool { !lostPeers.isEmpty && lostPeers.contains(node) }

    /// Records a node's current epoch. Returns true if that ends an epoch which counted as alive.
    ///
    /// A first contact ends nothing, because mail sent before it is still on its way to the node.
    mutating func peerStarted(_ node: NodeID, _ epoch: LivenessEpoch) -> Bool {
        let wasLost = lostPeers.remove(node) != nil
        guard let old = peerEpochs.updateValue(epoch, forKey: node) else { return false }
        return old != epoch && !wasLost
    }

    /// `epoch` is nil if the epoch that ended is not known.
    mutating func peerEnded(_ node: NodeID, _ epoch: LivenessEpoch?) {
        if let epoch { peerEpochs[node] = max(epoch, peerEpochs[node] ?? epoch) }
        lostPeers.insert(node)
    }

    var hasEpochsSetAside: Bool { !epochsSetAside.isEmpty }

    /// Acts as if no process of the node had been met after the epoch `ended`.
    mutating func setAsideEpoch(of node: NodeID, after ended: LivenessEpoch) {
        guard let known = peerEpochs[node], known > ended else { return }
        epochsSetAside[node] = known
        peerEpochs[node] = ended
    }

    /// Nil if that epoch or a later one has become known meanwhile.
    mutating func takeEpochSetAside(of node: NodeID) -> LivenessEpoch? {
        epochsSetAside.removeValue(forKey: node).flatMap { $0 > peerEpochs[node] ?? $0 ? $0 : nil }
    }

    // MARK: Owner resync

    /// Records a leader's request. Returns false if a leader of a later term is known.
    ///
    /// That leader has sent no request here if it was elected before this process started. Mail
    /// from its predecessor may have waited for this process meanwhile.
    mutating func accept(_ request: OwnerResyncRequest, _ client: RangeClient, now: Instant) -> Bool
    {
        if let range = client.map.descriptor(.inbox, at: request.bounds.start),
            range.id == request.range, range.leader != nil, range.leaderTerm > request.term
        {
            return false
        }
        if let known = resyncLeaders[request.range] {
            guard known.term <= request.term else { return false }
        } else {
            // A new range is the occasion to forget those that no longer exist.
            resyncLeaders = resyncLeaders.filter { client.map.descriptor($0.key) != nil }
        }
        resyncLeaders[request.range] = (request.term, request.leader, now)
        return true
    }

    /// Where credit for the inbox range of `key` goes: to the last leader that requested a resync,
    /// or to one that has applied a command that was sent after that request.
    ///
    /// Credit is not acknowledged, and only a new leader's resync replaces a grant that was lost.
    /// It must therefore never go to a former leader or to a guess while the leader stays.
    func creditLeader(at key: [UInt8], _ client: RangeClient) -> WorkerAddress? {
        guard let range = client.map.range(.inbox, at: key) else { return nil }
        let request = resyncLeaders[range]
        return client.leader(of: range, confirmedAfter: request?.at ?? .zero) ?? request?.leader
    }

    // MARK: This node

    mutating func beginRegistering() { isRegistering = true }
    mutating func endRegistering() { isRegistering = false }
    mutating func beginRecovery() { isRecovering = true }

    /// A running recovery sends several inquiries a second, so it has ended after this silence.
    private static var recoverySilenceMax: Duration { .seconds(10) }

    mutating func recordRecoveryInquiry(at now: Instant) { recoveryInquiryAt = now }

    /// Unlike `isRecovering`, this holds on every worker, and before any range has gone back.
    func mayBeRecovering(at now: Instant) -> Bool {
        isRecovering || recoveryInquiryAt.map { now < $0 + Self.recoverySilenceMax } == true
    }
}
