/// The result of processing a message.
package enum StepResult: Equatable, Sendable {
    case taken
    /// The proposal was dropped because there is no leader, a leadership transfer is in progress,
    /// or too much data is uncommitted.
    case proposalDropped
    /// The message is a response from a replica that is not, or is no longer, a member.
    case unknownReplica
    /// No correct replica of this group would send the message. Nothing has changed.
    case refused
}

extension RaftNode {
    /// Processes a message from another replica. This is where untrusted input is validated: an
    /// invalid message is rejected with `refused`.
    @discardableResult
    package mutating func receive(_ message: RaftMessage) -> StepResult {
        guard message.kind.isForNetwork, message.hasValidNumbers, message.to == id,
            message.from != .none, message.from != id || message.kind == .transferLeader
        else { return .refused }
        return admit(message)
    }

    /// Processes a response that local storage delivers to this replica.
    @discardableResult
    package mutating func complete(_ response: RaftMessage) -> StepResult { admit(response) }

    private mutating func admit(_ message: RaftMessage) -> StepResult {
        if message.kind.isResponse, !message.from.isLocalThread,
            table.position(of: message.from) == nil
        {
            return .unknownReplica
        }
        if isQuiescent, !message.from.isLocalThread { wake() }
        return step(message)
    }

    mutating func step(_ message: RaftMessage) -> StepResult {
        if message.term > term {
            if !handleHigherTerm(message) { return .taken }
        } else if message.term != 0, message.term < term {
            respondToLowerTerm(message)
            return .taken
        }
        switch message.kind {
        case .vote, .preVote:
            decideVote(message)
            return .taken
        case .storageAppendResponse:
            if message.index != 0 {
                log.becomeStable(upTo: EntryID(term: message.logTerm, index: message.index))
            }
            if let snapshot = message.snapshot { didInstall(snapshot) }
            return .taken
        case .storageApplyResponse:
            didApply(message.entries)
            return .taken
        case .storageAppend, .storageApply:
            return .refused
        case .propose, .append, .appendResponse, .voteResponse, .preVoteResponse, .snapshot,
            .heartbeat, .heartbeatResponse, .transferLeader, .readIndex, .readIndexResponse,
            .timeoutNow:
            break
        }
        switch role {
        case .follower: return stepFollower(message)
        case .preCandidate, .candidate: return stepCandidate(message)
        case .leader: return stepLeader(message)
        }
    }

    /// Handles a message with a higher term, normally by becoming a follower in that term. Returns
    /// false if the message must be ignored.
    private mutating func handleHigherTerm(_ message: RaftMessage) -> Bool {
        let isVote = message.kind == .vote || message.kind == .preVote
        if isVote, !message.isTransfer, hasActiveLeader {
            let remaining = options.electionTicks - electionElapsedTicks
            lines.info(
                "\(voteLine) ignored \(message.kind) from \(message.from) [logterm: "
                    + "\(message.logTerm), index: \(message.index)] at term \(term): lease is not "
                    + "expired (remaining ticks: \(remaining))")
            return false
        }
        // Pre-vote requests and grants carry a future term that no replica has entered yet.
        if message.kind == .preVote || message.kind == .preVoteResponse && !message.isRejected {
            return true
        }
        lines.info(
            "\(id) [term: \(term)] received a \(message.kind) message with higher term from "
                + "\(message.from) [term: \(message.term)]")
        let isLeader =
            message.kind == .append || message.kind == .heartbeat || message.kind == .snapshot
        becomeFollower(term: message.term, leader: isLeader ? message.from : .none)
        return true
    }

    /// Whether a leader was heard from so recently that no election can be needed.
    private var hasActiveLeader: Bool {
        options.checksQuorum && leader != .none && electionElapsedTicks < options.electionTicks
    }

    private var responsesOldLeaders: Bool { options.checksQuorum || options.hasPreVote }

    private mutating func respondToLowerTerm(_ message: RaftMessage) {
        switch message.kind {
        case .heartbeat where responsesOldLeaders, .append where responsesOldLeaders:
            // The old leader might otherwise never learn of the higher term, because it ignores
            // this replica's elections or this replica starts none. The response makes it step
            // down, which frees a replica that is stuck in a higher term.
            send(RaftMessage(.appendResponse, to: message.from))
        case .preVote:
            // Reject explicitly, so that a candidate with a higher term and a shorter log does not
            // wait forever.
            rejectVote(message)
        case .storageAppendResponse:
            if message.index != 0 {
                // Writes that are still in flight may overwrite these entries.
                lines.info(
                    "\(id) [term: \(term)] ignored entry appends from a \(message.kind) message "
                        + "with lower term [term: \(message.term)]")
            }
            // A snapshot holds committed state, so it is valid in any term.
            if let snapshot = message.snapshot { didInstall(snapshot) }
        case .propose, .heartbeat, .append, .appendResponse, .vote, .voteResponse,
            .preVoteResponse, .snapshot, .heartbeatResponse, .transferLeader, .readIndex,
            .readIndexResponse, .timeoutNow, .storageAppend, .storageApply, .storageApplyResponse:
            lines.info(
                "\(id) [term: \(term)] ignored a \(message.kind) message with lower term from "
                    + "\(message.from) [term: \(message.term)]")
        }
    }
}

extension RaftMessage {
    /// Whether the message's numbers could come from a real log: they are far below the 64-bit
    /// limit, so that sums cannot overflow, and the entries are consecutive.
    var hasValidNumbers: Bool {
        let isRead = kind == .readIndex || kind == .readIndexResponse
        let numbers = term | index | logTerm | commit | (isRead ? 0 : hint)
        let hasNoTerm = kind == .propose || kind == .readIndex
        guard numbers < 1 << 62, (term == 0) == hasNoTerm else { return false }
        return kind != .append || areEntriesInOrder
    }

    private var areEntriesInOrder: Bool {
        var last = EntryID(term: logTerm, index: index)
        for entry in entries {
            if entry.index != last.index + 1 || entry.term < last.term { return false }
            last = entry.id
        }
        return last.term <= term
    }
}
