import Base
import Raft

/// A range whose Raft group addresses a replica on this node that has no local state yet.
struct UninitializedReplica {
    /// The tick of the first message for the replica.
    let since: Int
    /// The tick of the last message from a leader.
    var leaderHeardAt: Int?
    /// The last vote request. It is delivered if a split creates the replica: see `openAndElect`.
    var voteRequest: (message: RaftMessage, sender: WorkerAddress)?
}

/// Handles messages for uninitialized replicas. A replica has no state yet if its range was split
/// off one that arrived here as a snapshot, or if this node has just been added to the group.
///
/// Such a replica behaves like one with an empty log. It responds to a leader, which then sends a
/// snapshot. It also votes, because the range may need that vote after its leader has died.
/// ```
///   append, heartbeat --> the response of an empty log --> snapshot
///   preVote, vote     --> vote, once it is on disk; `open` resumes from that vote
/// ```
extension ConsensusMachine {
    /// Whether a message is addressed to a replica that exists on this node or may be created here.
    func isOpen(to replica: ReplicaID, of range: RangeID, for sender: WorkerAddress) -> Bool {
        if let group = groups[range] {
            // This node has been assigned a newer replica. Ask for confirmation that the old one
            // was removed.
            if replica > group.node.id { ask(group, besides: sender.node) }
            return replica == group.node.id
        }
        if !awaited.isEmpty || retiring.contains(range) { return false }
        if replica.rawValue > removed[range] ?? 0 { return true }
        sendReplicaGone(range, replica, to: sender)
        return false
    }

    /// Handles a message for an uninitialized replica. The first messages get no response, because
    /// the range may be about to be split off a local one.
    func receiveAsUninitialized(
        _ message: RaftMessage, of range: RangeID, from sender: WorkerAddress
    ) {
        let isLeaders = message.kind == .append || message.kind == .heartbeat
        guard isLeaders || message.kind == .vote || message.kind == .preVote,
            traffic.receivingIndex(range) == nil,
            isOpen(to: message.to, of: range, for: sender)
        else { return }
        defer {
            if message.kind == .vote {
                uninitializedReplicas[range]?.voteRequest = (message, sender)
            }
        }
        // After voting in a later term, the replica must not confirm an older leader, which could
        // then serve stale reads. Reply with the newer term so that the leader steps down.
        let voted = pendingVote(of: message.to, in: range).term
        if isLeaders, message.term < voted {
            let response = RaftMessage(
                .appendResponse, to: message.from, from: message.to, term: voted)
            return send(response, of: range, to: sender.node)
        }
        guard let known = uninitializedReplicas[range] else {
            if uninitializedReplicas.count < SnapshotLimits.uninitializedReplicasMax {
                uninitializedReplicas[range] = UninitializedReplica(
                    since: peers.ticks, leaderHeardAt: isLeaders ? peers.ticks : nil)
            }
            return
        }
        let isLed = known.leaderHeardAt.map { peers.ticks - $0 < options.electionTicks } ?? false
        if isLeaders { uninitializedReplicas[range]?.leaderHeardAt = peers.ticks }
        // `system` never splits, and a front node waits for it at every start.
        let isUrgent = isLeaders && connectivity.links.nodeRegistry.isFront(address.node)
        guard isUrgent || peers.ticks - known.since >= options.electionTicks else { return }
        if !isLeaders {
            if !isLed || message.isTransfer { vote(message, range, sender) }
        } else if !hasNeverHeldEntries(message.to, of: range) {
            if mayBeRestoredBySplit(message.to, of: range, unseenSince: known.since) { return }
            giveUp(message.to, of: range)
            sendReplicaGone(range, message.to, to: sender)
        } else {
            let isAppend = message.kind == .append
            var response = RaftMessage(
                isAppend ? .appendResponse : .heartbeatResponse, to: message.from,
                from: message.to, term: message.term, index: isAppend ? message.index : 0)
            response.isRejected = isAppend
            send(response, of: range, to: sender.node)
        }
    }

    /// Whether the log holds an intact record of the replica and its state may still appear: the
    /// home worker may still be replaying the entries before the split that recreates the range.
    private func mayBeRestoredBySplit(
        _ replica: ReplicaID, of range: RangeID, unseenSince since: Int
    ) -> Bool {
        guard let found = recovered[range], found.vote.replica == replica.rawValue,
            !found.isDamaged
        else { return false }
        return peers.ticks - since < options.orphanTimeouts * options.electionTicks
    }

    /// Tombstones a replica that held entries according to the log, but whose state is missing. It
    /// must not start again under the same ID. The same applies to the first replica that a corrupt
    /// log has no record of.
    private func giveUp(_ replica: ReplicaID, of range: RangeID) {
        recovered[range] = nil
        removed[range] = max(removed[range] ?? 0, replica.rawValue)
        tombstoned.insert(range)
        batch(for: range).remove(range, replica: replica.rawValue)
        replicasRetired += 1
    }

    /// Whether a replica without local state has never held an entry.
    func hasNeverHeldEntries(_ replica: ReplicaID, of range: RangeID) -> Bool {
        guard let found = recovered[range], found.vote.replica == replica.rawValue else {
            return !wasLogEverDamaged || tombstoned.contains(range)
        }
        return found.hasVotedOnly
    }

    /// The term and vote recorded so far for a replica without local state.
    private func pendingVote(of replica: ReplicaID, in range: RangeID) -> StoredVote {
        if let known = recovered[range]?.vote, known.replica == replica.rawValue { return known }
        return StoredVote(replica: replica.rawValue, term: 0, vote: 0, commit: 0)
    }

    /// Votes like a replica with an empty log, for which every candidate is up to date.
    private func vote(_ query: RaftMessage, _ range: RangeID, _ sender: WorkerAddress) {
        guard hasNeverHeldEntries(query.to, of: range) else { return }
        var pendingVote = pendingVote(of: query.to, in: range)
        let isFree =
            query.term > pendingVote.term
            || query.term == pendingVote.term
                && (pendingVote.vote == 0 || pendingVote.vote == query.from.rawValue)
        var response = RaftMessage(
            query.kind == .vote ? .voteResponse : .preVoteResponse, to: query.from,
            from: query.to, term: isFree ? query.term : pendingVote.term)
        response.isRejected = !isFree
        guard isFree, query.kind == .vote else {
            return send(response, of: range, to: sender.node)
        }
        pendingVote.term = query.term
        pendingVote.vote = query.from.rawValue
        recovered[range] = LogRecovery.Range(votedOnly: pendingVote, in: range)
        let batch = batch(for: range)
        batch.setVote(pendingVote, of: range)
        // Keep one pending vote per range: only the latest request still has a candidate waiting.
        pendingVotes.removeAll { $0.range == range }
        pendingVotes.append(
            PendingVote(token: batch.token, response: response, range: range, to: sender))
    }

    /// Called when a batch is on disk. Sends the responses for the votes that it contains.
    func completeVotes(_ token: UInt64) {
        for pendingVote in pendingVotes where pendingVote.token == token {
            send(pendingVote.response, of: pendingVote.range, to: pendingVote.to.node)
        }
        pendingVotes.removeAll { $0.token == token }
    }
}

/// A vote response that is held until its log batch is on disk.
struct PendingVote {
    let token: UInt64
    let response: RaftMessage
    let range: RangeID
    let to: WorkerAddress
}
