import Base

extension RaftNode {
    mutating func stepLeader(_ message: RaftMessage) -> StepResult {
        switch message.kind {
        case .propose:
            switch propose(message.entries) {
            case .appended, .ignored, .passedOn: return .taken
            case .dropped: return .proposalDropped
            }
        case .readIndex:
            read(message)
            return .taken
        case .appendResponse, .heartbeatResponse, .transferLeader:
            guard let position = table.position(of: message.from) else {
                lines.debug("\(id) no progress available for \(message.from)")
                return .taken
            }
            return stepLeader(message, at: position)
        case .append, .heartbeat, .snapshot, .vote, .voteResponse, .preVote, .preVoteResponse,
            .readIndexResponse, .timeoutNow, .storageAppend, .storageAppendResponse, .storageApply,
            .storageApplyResponse:
            return .taken
        }
    }

    private mutating func stepLeader(_ message: RaftMessage, at position: Int) -> StepResult {
        if message.kind == .transferLeader {
            transferLeader(toMemberAt: position)
            return .taken
        }
        table.members[position].isRecentlyActive = true
        if message.kind == .heartbeatResponse {
            handleHeartbeatResponse(message, at: position)
        } else if message.isRejected {
            handleRejection(message, at: position)
        } else if message.index > log.last.index {
            // A follower cannot have acknowledged entries that the leader does not have.
            return .refused
        } else {
            handleAcknowledgement(message, at: position)
        }
        return .taken
    }

    /// Handles an append rejection: the follower lacks the entry that precedes the new ones. `hint`
    /// and `logTerm` indicate where its log may match. The leader's own log can narrow that down,
    /// because no entry with a term higher than the follower's `logTerm` can match.
    private mutating func handleRejection(_ message: RaftMessage, at position: Int) {
        lines.debug(
            "\(id) received MsgAppResp(rejected, hint: (index \(message.hint), term "
                + "\(message.logTerm))) from \(message.from) for index \(message.index)")
        var hint = message.hint
        if message.logTerm > 0 {
            hint = log.latestPossibleMatch(upTo: hint, term: message.logTerm).index
        }
        guard table.members[position].reject(message.index, hint: hint) else { return }
        lines.debug(
            "\(id) decreased progress of \(message.from) to [\(table.members[position])]")
        if table.members[position].state == .replicate { table.members[position].becomeProbe() }
        sendAppend(to: position)
    }

    /// Handles an acknowledgement, from a follower or the local disk, of all entries up to an
    /// index.
    private mutating func handleAcknowledgement(_ message: RaftMessage, at position: Int) {
        let isNew = table.members[position].accept(message.index)
        let progress = table.members[position]
        // An acknowledgement that does not advance `match` may still be the response to a probe.
        guard isNew || progress.state == .probe && progress.match == message.index else { return }
        switch progress.state {
        case .probe:
            table.members[position].becomeReplicate()
        case .snapshot:
            // Whichever snapshot the follower installed, it can now catch up from the log.
            if progress.match + 1 >= log.firstIndex {
                lines.debug(
                    "\(id) recovered from needing snapshot, resumed sending replication messages "
                        + "to \(message.from) [\(progress)]")
                table.members[position].becomeProbe()
                table.members[position].becomeReplicate()
            }
        case .replicate:
            table.members[position].inflights.free(upTo: message.index)
        }
        sendAfterAcknowledgement(to: position)
        if message.from == transferee, table.members[position].match == log.last.index {
            lines.info("\(id) sent MsgTimeoutNow to \(message.from) after received MsgAppResp")
            send(RaftMessage(.timeoutNow, to: message.from))
        }
    }

    /// Called after an acknowledgement. Broadcasts the commit index if it advanced, and sends the
    /// follower as many entries as its window allows.
    private mutating func sendAfterAcknowledgement(to position: Int) {
        let isOwn = table.members[position].id == id
        let announced = log.announcedCommit
        if advanceCommitIndex() { startDeferredReads() }
        if log.announcedCommit > announced {
            broadcastAppend()
        } else if !isOwn, table.members[position].canRaiseCommit(to: announced) {
            sendAppend(to: position)
        }
        if isOwn { return }
        var slice = SentSlice()
        while trySendAppend(to: position, evenIfEmpty: false, &slice) {}
    }

    private mutating func handleHeartbeatResponse(_ message: RaftMessage, at position: Int) {
        table.members[position].isFlowPaused = false
        // Send even an empty append. If every append in a full window was lost, the response frees
        // the window.
        if table.members[position].match < log.last.index || table.members[position].state == .probe
        {
            sendAppend(to: position)
        }
        guard message.hint > 0, !reads.isEmpty else { return }
        table.members[position].confirmedRead = max(
            table.members[position].confirmedRead, min(message.hint, reads.newest))
        respondToConfirmedReads()
    }

    /// Raises the commit index to the highest index that a quorum has, but only if that entry is
    /// from the current term. An entry from an older term can still be overwritten even if a
    /// majority has it (Raft thesis, figure 3.7).
    mutating func advanceCommitIndex() -> Bool {
        let index = table.quorumIndex()
        guard index > log.committed, log.contains(EntryID(term: term, index: index)) else {
            return false
        }
        log.commit(upTo: index)
        if log.noticeLimit != .max { markSpares() }
        return true
    }
}

// MARK: - Leadership transfer

extension RaftNode {
    /// Transfers leadership to another voter as soon as that voter has the whole log. The transfer
    /// is abandoned after an election timeout. Proposals are dropped while it is in progress.
    package mutating func transferLeader(to replica: ReplicaID) {
        wake()
        _ = step(RaftMessage(.transferLeader, to: .none, from: replica))
    }

    private mutating func transferLeader(toMemberAt position: Int) {
        let progress = table.members[position]
        if progress.isLearner {
            lines.debug("\(id) is learner. Ignored transferring leadership")
            return
        }
        if transferee == progress.id {
            lines.info(
                "\(id) [term \(term)] transfer leadership to \(transferee) is in progress, ignores "
                    + "request to same node \(transferee)")
            return
        }
        if transferee != .none {
            lines.info(
                "\(id) [term \(term)] abort previous transferring leadership to \(transferee)")
            transferee = .none
        }
        if progress.id == id {
            lines.debug("\(id) is already leader. Ignored transferring leadership to self")
            return
        }
        lines.info("\(id) [term \(term)] starts to transfer leadership to \(progress.id)")
        electionElapsedTicks = 0
        transferee = progress.id
        if progress.match == log.last.index {
            send(RaftMessage(.timeoutNow, to: progress.id))
            lines.info(
                "\(id) sends MsgTimeoutNow to \(progress.id) immediately as \(progress.id) already "
                    + "has up-to-date log")
        } else {
            sendAppend(to: position)
        }
    }
}

// MARK: - Reports from the shell

extension RaftNode {
    /// Reports that the last message to a replica could not be sent. The appends in flight are
    /// probably lost.
    package mutating func reportUnreachable(_ replica: ReplicaID) {
        guard role == .leader else { return }
        guard let position = table.position(of: replica) else {
            lines.debug("\(id) no progress available for \(replica)")
            return
        }
        if table.members[position].state == .replicate { table.members[position].becomeProbe() }
        lines.debug(
            "\(id) failed to send message to \(replica) because it is unreachable "
                + "[\(table.members[position])]")
    }

    /// Reports that a snapshot was delivered or failed. Without this report, the leader would wait
    /// forever if the follower's response were lost.
    package mutating func reportSnapshot(to replica: ReplicaID, isDelivered: Bool) {
        guard role == .leader, let position = table.position(of: replica),
            table.members[position].state == .snapshot
        else { return }
        if !isDelivered { table.members[position].pendingSnapshot = 0 }
        table.members[position].becomeProbe()
        lines.debug(
            "\(id) snapshot \(isDelivered ? "succeeded" : "failed"), resumed sending replication "
                + "messages to \(replica) [\(table.members[position])]")
        // The next append waits for the follower's response or for a heartbeat.
        table.members[position].isFlowPaused = true
    }
}
