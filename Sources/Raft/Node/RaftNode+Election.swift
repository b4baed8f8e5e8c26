/// Why a replica starts an election.
enum CampaignReason {
    /// A pre-vote, which checks whether the replica could win.
    case preElection
    case election
    /// The leader is transferring leadership to this replica.
    case transfer
}

extension RaftNode {
    /// Starts an election now, as if the election timeout had expired.
    package mutating func campaign() {
        wake()
        campaignIfAllowed(options.hasPreVote ? .preElection : .election)
    }

    /// Starts an election now, and skips the pre-vote. For a group that has never had a leader,
    /// which a higher term cannot disturb.
    package mutating func campaignWithoutPreVote() {
        wake()
        campaignIfAllowed(.election)
    }

    /// Whether this replica may become leader. It must be a voter, have no pending snapshot, and
    /// not lack the entry of a forced configuration change.
    package var isPromotable: Bool {
        guard let own = table.position(of: id) else { return false }
        return !table.members[own].isLearner && !log.unstable.hasSnapshot && !lacksForcedEntry
    }

    mutating func campaignIfAllowed(_ reason: CampaignReason) {
        if role == .leader {
            lines.debug("\(id) ignoring MsgHup because already leader")
        } else if !isPromotable {
            lines.warning("\(id) is unpromotable and can not campaign")
        } else if hasUnappliedChange {
            lines.warning(
                "\(id) cannot campaign at term \(term) since there are still pending configuration "
                    + "changes to apply")
        } else {
            lines.info("\(id) is starting a new election at term \(term)")
            campaign(reason)
        }
    }

    /// Whether a committed configuration change has not been applied yet. If so, this replica may
    /// no longer be a voter, or may not know the current voters.
    private var hasUnappliedChange: Bool {
        var next = log.applied + 1
        while next <= log.committed {
            let range = next..<log.committed + 1
            do throws(LogReadError) {
                let entries = try log.entries(range, weightMax: log.applyingWeightMax)
                if entries.isEmpty || entries.contains(where: { $0.kind != .command }) {
                    return true
                }
                next += UInt64(entries.count)
            } catch {
                return true
            }
        }
        return false
    }

    private mutating func campaign(_ reason: CampaignReason) {
        let kind: RaftMessageKind
        let electionTerm: UInt64
        switch reason {
        case .preElection:
            becomePreCandidate()
            (kind, electionTerm) = (.preVote, term + 1)
        case .election, .transfer:
            becomeCandidate()
            (kind, electionTerm) = (.vote, term)
        }
        for voter in table.configuration.voters.all.ids {
            if voter == id {
                // The replica's own vote counts once it is on disk.
                let response = kind == .vote ? RaftMessageKind.voteResponse : .preVoteResponse
                send(RaftMessage(response, to: id, term: electionTerm))
                continue
            }
            lines.info(
                "\(id) [logterm: \(log.last.term), index: \(log.last.index)] sent \(kind) request "
                    + "to \(voter) at term \(term)")
            var message = RaftMessage(
                kind, to: voter, term: electionTerm, index: log.last.index, logTerm: log.last.term)
            message.isTransfer = reason == .transfer
            send(message)
        }
    }

    mutating func stepCandidate(_ message: RaftMessage) -> StepResult {
        switch message.kind {
        case .propose:
            lines.info("\(id) no leader at term \(term); dropping proposal")
            return .proposalDropped
        case .append, .heartbeat, .snapshot:
            becomeFollower(term: message.term, leader: message.from)
            return stepFollower(message)
        case .voteResponse where role == .candidate, .preVoteResponse where role == .preCandidate:
            count(message)
        case .timeoutNow:
            lines.debug(
                "\(id) [term \(term) state \(role)] ignored MsgTimeoutNow from \(message.from)")
        case .voteResponse, .preVoteResponse, .appendResponse, .heartbeatResponse, .vote, .preVote,
            .transferLeader, .readIndex, .readIndexResponse, .storageAppend,
            .storageAppendResponse, .storageApply, .storageApplyResponse:
            break
        }
        return .taken
    }

    private mutating func count(_ message: RaftMessage) {
        lines.info(
            "\(id) received \(message.kind)\(message.isRejected ? " rejection" : "") from "
                + "\(message.from) at term \(term)")
        table.record(!message.isRejected, from: message.from)
        lines.info(
            "\(id) has received \(table.countOfVotes(granted: true)) \(message.kind) votes and "
                + "\(table.countOfVotes(granted: false)) vote rejections")
        switch table.voteResult() {
        case .won where role == .preCandidate:
            campaign(.election)
        case .won where table.vote(of: id) == true:
            becomeLeader()
            broadcastAppend()
        case .won:
            // The other votes form a quorum, but this replica's own vote is not on disk yet. After
            // a crash it would forget the term, and could win the same term again and write
            // different entries with the same term and index. It therefore waits for its own vote.
            break
        case .lost:
            becomeFollower(term: term, leader: .none)
        case .pending:
            break
        }
    }
}

// MARK: - Voting

extension RaftNode {
    var voteLine: String {
        "\(id) [logterm: \(log.last.term), index: \(log.last.index), vote: \(vote)]"
    }

    /// Grants or rejects a vote request. Learners vote too, because a learner may have been
    /// promoted without knowing it yet, and its vote may be needed.
    mutating func decideVote(_ message: RaftMessage) {
        let isFree =
            vote == message.from || vote == .none && leader == .none
            || message.kind == .preVote && message.term > term
        let candidateLast = EntryID(term: message.logTerm, index: message.index)
        guard isFree, log.isUpToDate(candidateLast) else { return rejectVote(message) }
        lines.info(
            "\(voteLine) cast \(message.kind) for \(message.from) [logterm: \(message.logTerm), "
                + "index: \(message.index)] at term \(term)")
        // Respond with the request's term, which for a pre-vote is not this replica's term.
        let kind = message.kind == .vote ? RaftMessageKind.voteResponse : .preVoteResponse
        send(RaftMessage(kind, to: message.from, term: message.term))
        if message.kind == .vote {
            electionElapsedTicks = 0
            vote = message.from
        }
    }

    mutating func rejectVote(_ message: RaftMessage) {
        lines.info(
            "\(voteLine) rejected \(message.kind) from \(message.from) [logterm: "
                + "\(message.logTerm), index: \(message.index)] at term \(term)")
        let kind = message.kind == .vote ? RaftMessageKind.voteResponse : .preVoteResponse
        var response = RaftMessage(kind, to: message.from, term: term)
        response.isRejected = true
        send(response)
    }
}
