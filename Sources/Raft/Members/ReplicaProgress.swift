import Base

/// The leader's view of one follower's log, and its flow control state for that follower.
///
/// ```
///             rejected, unreachable              needs compacted entries
///    replicate ----------------------> probe ------------------------------> snapshot
///        ^                            ^  |                                      |
///        +------- accepted -----------|--+   <------- reported done, failed ----+
///        +------- the follower can catch up from the log again -----------------+
/// ```
package struct ReplicaProgress: Sendable {
    /// How the leader replicates to the follower.
    package enum State: Sendable {
        /// The leader sends one append per heartbeat, to find where the logs match.
        case probe
        /// The leader pipelines appends without waiting for responses.
        case replicate
        /// The leader sends no appends until the follower has received a snapshot.
        case snapshot
    }

    package let id: ReplicaID
    /// The index up to which the follower's log matches the leader's. The follower's responses
    /// advance it.
    package internal(set) var match: UInt64
    /// The next index to send. Entries between `match` and `next` are in flight. Invariant: match <
    /// next.
    package internal(set) var next: UInt64
    /// The highest commit index that was sent and is not known to have been lost.
    var sentCommit: UInt64 = 0
    package private(set) var state = State.probe
    /// The index of the snapshot in flight, or zero if there is none.
    package internal(set) var pendingSnapshot: UInt64 = 0
    /// Whether the follower has responded since the last quorum check. Always true for the leader
    /// itself.
    package internal(set) var isRecentlyActive = false
    /// If true, no appends are sent until the next heartbeat response.
    var isFlowPaused = false
    /// Whether the last commit happened without this follower; see `RaftNode+Spares`.
    var isSpare = false
    package internal(set) var isLearner: Bool
    var inflights: InflightWindow
    /// The latest read round that the follower has confirmed.
    var confirmedRead: UInt64 = 0

    init(
        _ id: ReplicaID, next: UInt64, isLearner: Bool, isRecentlyActive: Bool,
        inflights: InflightWindow
    ) {
        self.id = id
        match = 0
        self.next = next
        self.isLearner = isLearner
        self.isRecentlyActive = isRecentlyActive
        self.inflights = inflights
    }

    /// Resets the progress at the start of a term. The in-flight window keeps its storage.
    mutating func reset(match: UInt64, next: UInt64) {
        self.match = match
        self.next = next
        sentCommit = 0
        isRecentlyActive = false
        confirmedRead = 0
        enter(.probe)
    }

    private mutating func enter(_ state: State) {
        isFlowPaused = false
        isSpare = false
        pendingSnapshot = 0
        self.state = state
        inflights.removeAll()
    }

    /// Starts probing for the index at which the logs match. If a snapshot was in flight, probing
    /// starts after it.
    mutating func becomeProbe() {
        let sent = state == .snapshot ? pendingSnapshot : 0
        enter(.probe)
        next = max(match, sent) + 1
        sentCommit = min(sentCommit, next - 1)
    }

    mutating func becomeReplicate() {
        enter(.replicate)
        next = match + 1
    }

    mutating func becomeSnapshot(index: UInt64) {
        enter(.snapshot)
        pendingSnapshot = index
        next = index + 1
        sentCommit = index
    }

    /// Whether sending appends is paused.
    package var isPaused: Bool { state == .snapshot || isFlowPaused }
}

extension ReplicaProgress {
    /// Records that an append with these entries was sent.
    mutating func didSend(entryCount: Int, byteCount: UInt64, commit: UInt64) {
        switch state {
        case .replicate:
            if entryCount > 0 {
                next += UInt64(entryCount)
                inflights.add(lastIndex: next - 1, byteCount: byteCount)
            }
            // An append that fills the window, or finds it full, acts as a probe: the next append
            // waits for a response.
            isFlowPaused = inflights.isFull
        case .probe:
            if entryCount > 0 { isFlowPaused = true }
        case .snapshot:
            invariantFailed("append sent to \(id) while it waits for a snapshot")
        }
        sentCommit = commit
    }

    /// Whether sending this commit index would let the follower commit more of the entries that it
    /// has been sent.
    func canRaiseCommit(to commit: UInt64) -> Bool {
        commit > sentCommit && sentCommit < next - 1
    }

    /// Records that the follower has acknowledged all entries up to `index`. Returns false if the
    /// acknowledgement is stale.
    mutating func accept(_ index: UInt64) -> Bool {
        guard index > match else { return false }
        match = index
        next = max(next, index + 1)
        isFlowPaused = false
        return true
    }

    /// Records that the follower rejected the append that follows index `rejected`. Its log may
    /// match up to `hint`. Returns false if the rejection is stale, because it refers to a
    /// superseded append.
    mutating func reject(_ rejected: UInt64, hint: UInt64) -> Bool {
        if state == .replicate {
            guard rejected > match else { return false }
            next = match + 1
            sentCommit = min(sentCommit, next - 1)
            return true
        }
        guard next - 1 == rejected else { return false }
        next = max(min(rejected, hint + 1), match + 1)
        sentCommit = min(sentCommit, next - 1)
        // A follower that rejects an index that it has acknowledged has lost its log. There is
        // nothing else to send it, so wait for a heartbeat before resending the same append.
        isFlowPaused = rejected == match
        return true
    }
}

extension ReplicaProgress: CustomStringConvertible {
    package var description: String {
        var text = "\(state) match=\(match) next=\(next)"
        if isLearner { text += " learner" }
        if isPaused { text += " paused" }
        if pendingSnapshot > 0 { text += " pendingSnap=\(pendingSnapshot)" }
        if !isRecentlyActive { text += " inactive" }
        if inflights.count > 0 {
            text += " inflight=\(inflights.count)" + (inflights.isFull ? "[full]" : "")
        }
        return text
    }
}

extension ReplicaProgress.State: CustomStringConvertible {
    package var description: String {
        switch self {
        case .probe: "StateProbe"
        case .replicate: "StateReplicate"
        case .snapshot: "StateSnapshot"
        }
    }
}
