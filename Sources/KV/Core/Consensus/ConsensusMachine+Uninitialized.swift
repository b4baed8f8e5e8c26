import Base
import Raft

/// A range that others count this node in for, and that is not here.
struct UninitializedReplica {
    /// Tick in which that was first heard.
    let since: Int
    /// Tick in which a leader was last heard.
    var ledAt: Int?
}

/// What a node says for replicas that have no state yet: the range was cut off one that came here
/// as a snapshot, or the node has just been made a member.
///
/// Such a replica is one whose log is empty. It answers a leader, who then sends a snapshot, and it
/// votes: a range may need that vote, because whoever led it before has died.
/// ```
///  append, heartbeat --> the answer of an empty log --> snapshot
///  preVote, vote     --> vote, once it is on disk; `open` goes on from it
/// ```
extension ConsensusMachine {
    /// Whether a message to a replica is for one that is here, or may come to be.
    func isOpen(to replica: ReplicaID, of range: RangeID, for sender: WorkerAddress) -> Bool {
        if let group = groups[range] {
            // The node has been given a new replica: the old one is told that it is no member.
            if replica > group.node.id { ask(group, besides: sender.node) }
            return replica == group.node.id
        }
        if !awaited.isEmpty || retiring.contains(range) { return false }
        if replica.rawValue > removed[range] ?? 0 { return true }
        sendReplicaRemoved(range, replica, to: sender)
        return false
    }

    /// A message to a replica that has nothing yet. Not answered at once: the range may be about to
    /// be cut off one that is here.
    func receiveAsUninitialized(
        _ message: RaftMessage, of range: RangeID, from sender: WorkerAddress
    ) {
        let isLeaders = message.kind == .append || message.kind == .heartbeat
        guard isLeaders || message.kind == .vote || message.kind == .preVote,
            traffic.receivingIndex(range) == nil,
            isOpen(to: message.to, of: range, for: sender)
        else { return }
        // Whoever voted for a later leader must not confirm that this one still leads: it could
        // read what is no longer true. It hears of the term, and steps down.
        let voted = pendingVote(of: message.to, in: range).term
        if isLeaders, message.term < voted {
            let response = RaftMessage(
                .appendResponse, to: message.from, from: message.to, term: voted)
            return send(response, of: range, to: sender.node)
        }
        guard let known = uninitializedReplicas[range] else {
            if uninitializedReplicas.count < SnapshotLimits.uninitializedReplicasMax {
                uninitializedReplicas[range] = UninitializedReplica(
                    since: peers.ticks, ledAt: isLeaders ? peers.ticks : nil)
            }
            return
        }
        let isLed = known.ledAt.map { peers.ticks - $0 < options.electionTicks } ?? false
        if isLeaders { uninitializedReplicas[range]?.ledAt = peers.ticks }
        guard peers.ticks - known.since >= options.electionTicks else { return }
        if !isLeaders {
            if !isLed || message.isTransfer { vote(message, range, sender) }
        } else if !isUntouched(message.to, of: range) {
            if mayReturn(message.to, of: range, unseenSince: known.since) { return }
            giveUp(message.to, of: range)
            sendReplicaRemoved(range, message.to, to: sender)
        } else {
            let isAppend = message.kind == .append
            var response = RaftMessage(
                isAppend ? .appendResponse : .heartbeatResponse, to: message.from,
                from: message.to, term: message.term, index: isAppend ? message.index : 0)
            response.isRejected = isAppend
            send(response, of: range, to: sender.node)
        }
    }

    /// Whether the log has what a replica needs whose home may still be applying the entries before
    /// the cut that brings the range back.
    private func mayReturn(
        _ replica: ReplicaID, of range: RangeID, unseenSince since: Int
    ) -> Bool {
        guard let found = recovered[range], found.vote.replica == replica.rawValue,
            !found.isDamaged
        else { return false }
        return peers.ticks - since < options.orphanTimeouts * options.electionTicks
    }

    /// The log knows of a replica that held entries, and whose state is nowhere: it must not begin
    /// anew under its name. Nor must the first one of which a damaged log says nothing.
    private func giveUp(_ replica: ReplicaID, of range: RangeID) {
        recovered[range] = nil
        removed[range] = max(removed[range] ?? 0, replica.rawValue)
        tombstoned.insert(range)
        batch(for: range).remove(range, replica: replica.rawValue)
        replicasRetired += 1
    }

    /// Whether a replica that is not here has never held an entry.
    func isUntouched(_ replica: ReplicaID, of range: RangeID) -> Bool {
        guard let found = recovered[range], found.vote.replica == replica.rawValue else {
            return !hasForgotten || tombstoned.contains(range)
        }
        return found.hasVotedOnly
    }

    /// What a replica that is not here has promised so far.
    private func pendingVote(of replica: ReplicaID, in range: RangeID) -> StoredVote {
        if let known = recovered[range]?.vote, known.replica == replica.rawValue { return known }
        return StoredVote(replica: replica.rawValue, term: 0, vote: 0, commit: 0)
    }

    /// Votes as a replica with an empty log does: whoever asks is up to date.
    private func vote(_ query: RaftMessage, _ range: RangeID, _ sender: WorkerAddress) {
        guard isUntouched(query.to, of: range) else { return }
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
        // One for each range: the last question is the one that somebody still waits for.
        pendingVotes.removeAll { $0.range == range }
        pendingVotes.append(
            PendingVote(token: batch.token, response: response, range: range, to: sender))
    }

    /// A batch is on disk: the votes in it may be told.
    func completeVotes(_ token: UInt64) {
        for pendingVote in pendingVotes where pendingVote.token == token {
            send(pendingVote.response, of: pendingVote.range, to: pendingVote.to.node)
        }
        pendingVotes.removeAll { $0.token == token }
    }
}

/// A vote that waits for its batch.
struct PendingVote {
    let token: UInt64
    let response: RaftMessage
    let range: RangeID
    let to: WorkerAddress
}
