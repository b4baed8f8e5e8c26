/// Why a replica stands for election.
enum CampaignReason {
    /// It asks whether it could win.
    case preElection
    case election
    /// The leader has asked it to.
    case transfer
}

extension RaftNode {
    /// Stands for election now, as if the timeout had passed.
    package mutating func campaign() {
        wake()
        campaignIfAllowed(options.hasPreVote ? .preElection : .election)
    }

    /// Whether it may lead: a voter with a log of its own.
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

    /// Whether a committed change of the configuration is not applied yet: this replica may not be
    /// a voter any more, or not know who else is.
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
        let kind: MessageKind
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
                // The own vote counts as soon as it is on disk.
                let response = kind == .vote ? MessageKind.voteResponse : .preVoteResponse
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
            // The others are enough, but the own vote is not on disk. After a crash this replica
            // would not remember the term, could win it a second time and write other entries
            // under the same term and index. So it waits for its own vote.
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

    /// Learners vote as well: one may have been promoted without knowing it yet, and be needed.
    mutating func decideVote(_ message: RaftMessage) {
        let isFree =
            vote == message.from || vote == .none && leader == .none
            || message.kind == .preVote && message.term > term
        let candidateLast = EntryID(term: message.logTerm, index: message.index)
        guard isFree, log.isUpToDate(candidateLast) else { return rejectVote(message) }
        lines.info(
            "\(voteLine) cast \(message.kind) for \(message.from) [logterm: \(message.logTerm), "
                + "index: \(message.index)] at term \(term)")
        // The term of the question: of a pre-vote it is not ours.
        let kind = message.kind == .vote ? MessageKind.voteResponse : .preVoteResponse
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
        let kind = message.kind == .vote ? MessageKind.voteResponse : .preVoteResponse
        var response = RaftMessage(kind, to: message.from, term: term)
        response.isRejected = true
        send(response)
    }
}
