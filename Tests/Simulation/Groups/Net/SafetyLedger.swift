import Raft

/// What must never happen in a group, seen from outside (Raft paper, figure 3). Returns what is
/// wrong, if anything.
struct SafetyLedger {
    /// Who led in which term.
    private var leaders: [UInt64: ReplicaID] = [:]
    /// Every entry that was ever written, by term and index.
    private var written: [[UInt64]: RaftEntry] = [:]
    /// What was applied at an index, and the lowest term in which it was known to be committed.
    private var applied: [UInt64: RaftEntry] = [:]
    private var committed: [UInt64: (entry: EntryID, term: UInt64)] = [:]
    private(set) var electionCount = 0
    var appliedCount: Int { applied.count }

    /// Election safety: at most one leader in a term. Leader completeness: its log has everything
    /// that was committed in earlier terms.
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

    /// A leader has raised its commit index.
    mutating func commit(_ node: borrowing RaftNode, _ log: MemoryLog) {
        var index = node.committedIndex
        while index >= log.firstIndex, index <= log.lastIndex {
            guard let term = try? log.term(at: index) else { return }
            if let known = committed[index], known.term <= node.term { return }
            committed[index] = (EntryID(term: term, index: index), node.term)
            index -= 1
        }
    }

    /// Log matching: entries of one term and index are the same everywhere, now and ever.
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
