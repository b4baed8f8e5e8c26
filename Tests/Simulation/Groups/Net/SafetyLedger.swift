import Raft

/// Checks Raft's safety properties from outside the replicas (Raft paper, figure 3). Each check
/// returns a description of the violation, or nil.
struct SafetyLedger {
    /// The leader of each term.
    private var leaders: [UInt64: ReplicaID] = [:]
    /// Every entry that was ever written, by term and index.
    private var written: [[UInt64]: RaftEntry] = [:]
    /// `applied` holds the entry applied at each index. `committed` holds the entry committed at
    /// each index, and the lowest term in which it was known to be committed.
    private var applied: [UInt64: RaftEntry] = [:]
    private var committed: [UInt64: (entry: EntryID, term: UInt64)] = [:]
    private(set) var electionCount = 0
    var appliedCount: Int { applied.count }

    /// Election safety: a term has at most one leader. Leader completeness: the leader's log
    /// contains every entry that was committed in earlier terms.
    mutating func lead(_ node: borrowing RaftNode, _ log: MemoryLog) -> String? {
        if leaders[node.term] == nil { electionCount += 1 }
        if let other = leaders[node.term], other != node.id {
            return "\(other) and \(node.id) are both leader in term \(node.term)"
        }
        leaders[node.term] = node.id
        for (index, commit) in committed where commit.term < node.term && index >= log.firstIndex {
            guard index <= log.lastIndex else {
                return "\(node.id) leads in term \(node.term) without \(commit.entry)"
            }
            if (try? log.term(at: index)) != commit.entry.term {
                return "\(node.id) leads in term \(node.term) with a conflicting entry at \(index)"
            }
        }
        return nil
    }

    /// Records the entries up to a leader's commit index.
    mutating func commit(_ node: borrowing RaftNode, _ log: MemoryLog) {
        var index = node.committedIndex
        while index >= log.firstIndex, index <= log.lastIndex {
            guard let term = try? log.term(at: index) else { return }
            if let known = committed[index], known.term <= node.term { return }
            committed[index] = (EntryID(term: term, index: index), node.term)
            index -= 1
        }
    }

    /// Log matching: entries with the same term and index are identical on all replicas, at all
    /// times.
    mutating func write(_ entries: [RaftEntry]) -> String? {
        for entry in entries {
            let key = [entry.term, entry.index]
            if let other = written[key], other != entry {
                return "conflicting entries \(entry.id): \(other.payload) and \(entry.payload)"
            }
            written[key] = entry
        }
        return nil
    }

    /// State machine safety: no two replicas apply different entries at one index.
    mutating func apply(_ entry: RaftEntry, by id: ReplicaID) -> String? {
        if let other = applied[entry.index], other != entry {
            return "\(id) applies \(entry.id), another replica has applied \(other.id)"
        }
        applied[entry.index] = entry
        return nil
    }
}
