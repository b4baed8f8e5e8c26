import Base
import Raft

/// Pauses the replication of messages to a node with a full disk, while a range has a quorum
/// without it. The leader decides, because a paused replica does not learn of new members.
///
/// ```
///   leader                                  node with a full disk
///          <-- heartbeat: fullDisk ------
///          --- entries, up to an allowance ->
///          --- pause notices -------------->  lags, but still votes and serves clients
///          --- a snapshot now and then ---->  installs it if that frees space
/// ```
/// Without the snapshots, the node would never learn that the data on its disk was deleted. To Raft
/// a withheld append is a lost message, so a wrong decision cannot affect safety.
extension ConsensusMachine {
    /// Called once per heartbeat. Sends the pause notices, and the next snapshot offer.
    func reviewFullPeers() {
        fullPeers.review(peers, allowance: options.fullDiskAllowanceBytes)
        guard !fullPeers.isEmpty else { return }
        var targets: [SnapshotOffers.Target] = []
        for group in groups.values
        where group.node.role == .leader && group.range.store.holdsMessages {
            for member in group.node.table.members where member.match < group.node.lastEntry.index {
                guard let node = group.members.node(of: member.id), fullPeers.contains(node),
                    peers.silence(of: node) < options.electionTicks
                else { continue }
                let isPaused = isPaused(node, in: group)
                if isPaused { sendPauseNotice(to: member.id, of: group) }
                // A needed replica may have room for the state, but not for the log that it missed.
                let isLagging = connectivity.links.lagging.contains(node)
                if isPaused || isLagging, member.match < group.node.appliedIndex {
                    targets.append((group.range, member.id))
                }
            }
        }
        offerSnapshot(among: targets)
    }

    /// Returns whether to drop a message of a local replica, because its receiver is paused.
    @inline(never)
    func withhold(_ message: RaftMessage, of group: RangeGroup) -> Bool {
        guard message.kind == .append || message.kind == .snapshot, group.range.store.holdsMessages,
            let node = group.members.node(of: message.to), fullPeers.contains(node)
        else { return false }
        if isPaused(node, in: group) {
            if message.kind == .snapshot {
                group.node.reportSnapshot(to: message.to, isDelivered: false)
            }
            return true
        }
        // Without a quorum that has room, new messages are refused, and entries mostly free space.
        if !pausedReplicas.isDiskFull, hasQuorum(group, without: fullPeers.contains) {
            fullPeers.charge(message.entries.storedByteCount, to: node)
        }
        return false
    }

    private func isPaused(_ node: NodeID, in group: RangeGroup) -> Bool {
        fullPeers.hasSpentAllowance(node) && hasQuorum(group, without: fullPeers.hasSpentAllowance)
    }

    private func hasQuorum(_ group: RangeGroup, without isLeftOut: (NodeID) -> Bool) -> Bool {
        let result = group.members.configuration.voters.result { replica in
            guard let node = group.members.node(of: replica), !isLeftOut(node),
                let member = group.node.table.members.first(where: { $0.id == replica })
            else { return false }
            return keepsUp(member, on: node, in: group)
        }
        return result == .won
    }

    /// Whether a voter can be expected to store the next entries soon.
    private func keepsUp(_ member: ReplicaProgress, on node: NodeID, in group: RangeGroup) -> Bool {
        if member.id == group.node.id { return fitness.unfitness?.allowsLeading != false }
        guard peers.silence(of: node) < options.electionTicks,
            peers.unfitness(of: node)?.allowsLeading != false,
            member.state != .snapshot, !group.lost.contains(member.id)
        else { return false }
        return member.match >= group.node.committedIndex
            || !connectivity.links.lagging.contains(node)
    }

    /// A pause notice is an empty append after index 0. It matches every log and changes none, and
    /// its commit index tells the replica that it is behind.
    private func sendPauseNotice(to replica: ReplicaID, of group: RangeGroup) {
        CoverageMark.replicationPaused.reach()
        var notice = RaftMessage(.append, to: replica, from: group.node.id, term: group.node.term)
        notice.commit = group.node.committedIndex
        send(notice, of: group)
    }

    private func offerSnapshot(among targets: [SnapshotOffers.Target]) {
        // A snapshot needs a checkpoint, which must fit on this node's own disk.
        guard !pausedReplicas.isAtFloor,
            let target = snapshotOffers.next(
                among: targets, traffic, tick: peers.ticks, electionTicks: options.electionTicks),
            let group = groups[target.range], !traffic.sends(to: target.replica, of: target.range)
        else { return }
        beginSnapshot(to: target.replica, of: group)
    }
}
