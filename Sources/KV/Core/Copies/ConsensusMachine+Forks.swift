import Base
import Raft

/// Detects a forked history: another replica has a different entry at an index that is committed
/// here. That happens only if a leader was elected by voters that had lost entries.
///
/// Raft alone does not notice. A follower acknowledges everything up to its commit index unseen,
/// and a snapshot or a removal replaces its state. Each of these is therefore checked first.
extension ConsensusMachine {
    /// Returns true if a leader's message contradicts a committed entry, and must be dropped.
    func detectFork(in message: RaftMessage, _ group: RangeGroup, from peer: NodeID) -> Bool {
        guard message.kind == .append || message.kind == .heartbeat,
            message.term >= group.node.term, message.index <= group.node.committedIndex
        else { return false }
        let previous = EntryID(term: message.logTerm, index: message.index)
        let found = group.contradicts(previous) ? previous : group.firstConflict(message.entries)
        guard let found else { return false }
        if !recordFork(at: found, group, peer) {
            // Applied state cannot be rolled back, so this node needs a new replica.
            settle(group)
            retire(group)
        }
        return true
    }

    /// Returns true if the local replica must be kept, because it contradicts another replica's
    /// history, which is known up to `end`.
    func detectFork(
        in history: TermHistory, upTo end: UInt64, _ group: RangeGroup, from peer: NodeID
    ) -> Bool {
        let entry = group.lastShared(with: history, upTo: end)
        return group.contradicts(entry)
            && (group.supersedes(history, upTo: end) || recordFork(at: entry, group, peer))
    }

    /// Tells a follower where this leader's log ends, if it has acknowledged a later entry. Probes
    /// may never carry the entries in which their logs differ.
    func revealEnd(after refused: RaftMessage, _ group: RangeGroup) {
        let last = group.node.lastEntry
        guard refused.kind == .appendResponse, group.node.role == .leader,
            refused.index > last.index, health.copies.beginReveal(of: group.range, at: peers.ticks)
        else { return }
        let message = RaftMessage(
            .append, to: refused.from, from: group.node.id, term: group.node.term,
            index: last.index, logTerm: last.term)
        send(message, of: group)
    }

    /// Returns false if the operator has accepted the loss of the local entry, by turning fsync off
    /// or by a recovery.
    private func recordFork(at entry: EntryID, _ group: RangeGroup, _ peer: NodeID) -> Bool {
        let isRelaxed = options.relaxedStores.contains(group.range.store) && !options.isFront
        let recoveries = (group.committedTerm(at: entry.index) ?? 0) / RecoveryLimits.termLeap
        if isRelaxed || entry.term / RecoveryLimits.termLeap > recoveries { return false }
        health.copies.record(.forked(group.range, index: entry.index, peer: peer))
        return true
    }
}

extension RangeGroup {
    /// Whether a recovery has replaced the end of that history here. The operator has then accepted
    /// its loss, and it says nothing about this replica.
    func supersedes(_ other: TermHistory, upTo end: UInt64) -> Bool {
        let entry = lastShared(with: other, upTo: end)
        guard entry.term > 0, let own = committedTerm(at: entry.index) else { return false }
        return entry.term / RecoveryLimits.termLeap < own / RecoveryLimits.termLeap
    }

    /// The other history's entry at the last index that this replica has applied too.
    fileprivate func lastShared(with other: TermHistory, upTo end: UInt64) -> EntryID {
        let index = min(end, node.appliedIndex)
        return EntryID(term: other.term(at: index) ?? 0, index: index)
    }

    /// Nil if the entry is not committed here, or is older than the history.
    fileprivate func committedTerm(at index: UInt64) -> UInt64? {
        if index <= node.appliedIndex { return history.term(at: index) }
        // Beyond the stable index, the log on disk may hold entries that are being replaced.
        return index <= min(node.committedIndex, node.stableIndex) ? try? log.term(at: index) : nil
    }

    fileprivate func contradicts(_ entry: EntryID) -> Bool {
        guard entry.term > 0, let own = committedTerm(at: entry.index) else { return false }
        return own != entry.term
    }

    fileprivate func firstConflict(_ entries: [RaftEntry]) -> EntryID? {
        for entry in entries {
            guard entry.index <= node.committedIndex else { break }
            if contradicts(entry.id) { return entry.id }
        }
        return nil
    }
}
