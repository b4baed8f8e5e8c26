import Base

/// What the leader knows of one follower, and how it sends to it.
///
/// ```
///            rejected, unreachable              needs what is compacted
///   replicate ----------------------> probe ------------------------------> snapshot
///       ^                            ^  |                                      |
///       +------- accepted -----------|--+   <------- reported done, failed ----+
///       +------- the log reaches the follower again ---------------------------+
/// ```
package struct ReplicaProgress: Sendable {
    /// How the leader sends.
    package enum State: Sendable {
        /// One append per heartbeat, to find where the logs agree.
        case probe
        /// One append after the other, without waiting for answers.
        case replicate
        /// Nothing until a snapshot has arrived.
        case snapshot
    }

    package let id: ReplicaID
    /// Up to here the follower's log equals the leader's. Moved by its answers.
    package internal(set) var match: UInt64
    /// The next entry to send. What lies between is in flight. Invariant: match < next.
    package internal(set) var next: UInt64
    /// The highest commit index that was sent, and not lost for all we know.
    var sentCommit: UInt64 = 0
    package private(set) var state = State.probe
    /// Index of the snapshot on its way; zero without one.
    package internal(set) var pendingSnapshot: UInt64 = 0
    /// Heard of since the last look at the quorum. Always true of the leader.
    package internal(set) var isRecentlyActive = false
    /// No appends until the next answer to a heartbeat.
    var isFlowPaused = false
    package internal(set) var isLearner: Bool
    var inflights: InflightWindow
    /// The newest round of reads that the follower has confirmed.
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

    /// Forgets everything at the begin of a term; keeps the memory of the window.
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
        pendingSnapshot = 0
        self.state = state
        inflights.removeAll()
    }

    /// Looks for the place where the logs agree: behind the snapshot if one was on its way.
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

    /// Whether nothing may be sent now.
    package var isPaused: Bool { state == .snapshot || isFlowPaused }
}

extension ReplicaProgress {
    /// An append with these entries has left.
    mutating func didSend(entryCount: Int, byteCount: UInt64, commit: UInt64) {
        switch state {
        case .replicate:
            if entryCount > 0 {
                next += UInt64(entryCount)
                inflights.add(lastIndex: next - 1, byteCount: byteCount)
            }
            // What fills the window, or finds it full, is a probe: the next waits for an answer.
            isFlowPaused = inflights.isFull
        case .probe:
            if entryCount > 0 { isFlowPaused = true }
        case .snapshot:
            invariantFailed("append sent to \(id) while it waits for a snapshot")
        }
        sentCommit = commit
    }

    /// Whether a commit index would tell the follower anything about entries that it has.
    func canRaiseCommit(to commit: UInt64) -> Bool {
        commit > sentCommit && sentCommit < next - 1
    }

    /// The follower has everything up to an index. False if that is old news.
    mutating func accept(_ index: UInt64) -> Bool {
        guard index > match else { return false }
        match = index
        next = max(next, index + 1)
        isFlowPaused = false
        return true
    }

    /// The follower refused the append behind `rejected`; it may agree up to `hint`. False if that
    /// is old news: it answers something that has been overtaken.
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
        // Who refuses what it has acknowledged has lost its log. There is nothing else to send it;
        // the same again waits for a heartbeat.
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
