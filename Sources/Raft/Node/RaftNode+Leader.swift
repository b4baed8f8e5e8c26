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
            takeHeartbeatResponse(message, at: position)
        } else if message.isRejected {
            takeRejection(message, at: position)
        } else if message.index > log.last.index {
            // It cannot have what this log does not have.
            return .refused
        } else {
            takeAcknowledgement(message, at: position)
        }
        return .taken
    }

    /// A follower does not have the entry before the new ones. `hint` and `logTerm` say where its
    /// log may agree; our own terms may say more: behind an entry with a higher term than the
    /// follower has there, nothing can agree.
    private mutating func takeRejection(_ message: RaftMessage, at position: Int) {
        lines.debug(
            "\(id) received MsgAppResp(rejected, hint: (index \(message.hint), term "
                + "\(message.logTerm))) from \(message.from) for index \(message.index)")
        var hint = message.hint
        if message.logTerm > 0 {
            hint = log.latestAgreement(upTo: hint, term: message.logTerm).index
        }
        guard table.members[position].reject(message.index, hint: hint) else { return }
        lines.debug(
            "\(id) decreased progress of \(message.from) to [\(table.members[position])]")
        if table.members[position].state == .replicate { table.members[position].becomeProbe() }
        sendAppend(to: position)
    }

    /// A follower, or the own disk, has everything up to an index.
    private mutating func takeAcknowledgement(_ message: RaftMessage, at position: Int) {
        let isNew = table.members[position].accept(message.index)
        let progress = table.members[position]
        // What is no news may still be the answer to a probe.
        guard isNew || progress.state == .probe && progress.match == message.index else { return }
        switch progress.state {
        case .probe:
            table.members[position].becomeReplicate()
        case .snapshot:
            // Whatever snapshot it took, the log reaches it again.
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
        sendWhatIsNew(to: position)
        if message.from == transferee, table.members[position].match == log.last.index {
            lines.info("\(id) sent MsgTimeoutNow to \(message.from) after received MsgAppResp")
            send(RaftMessage(.timeoutNow, to: message.from))
        }
    }

    /// After an acknowledgement: a new commit index for all, or what the window has room for.
    private mutating func sendWhatIsNew(to position: Int) {
        let isOwn = table.members[position].id == id
        if commitWhatIsAgreed() {
            startEarlyReads()
            broadcastAppend()
        } else if !isOwn, table.members[position].canRaiseCommit(to: log.committed) {
            sendAppend(to: position)
        }
        if isOwn { return }
        var slice = SentSlice()
        while trySendAppend(to: position, evenIfEmpty: false, &slice) {}
    }

    private mutating func takeHeartbeatResponse(_ message: RaftMessage, at position: Int) {
        table.members[position].isFlowPaused = false
        // An empty append as well: if all that filled the window was lost, its answer frees it.
        if table.members[position].match < log.last.index || table.members[position].state == .probe
        {
            sendAppend(to: position)
        }
        guard message.hint > 0, !reads.isEmpty else { return }
        table.members[position].confirmedRead = max(
            table.members[position].confirmedRead, min(message.hint, reads.newest))
        respondToConfirmedReads()
    }

    /// Raises the commit index to what a quorum has, if that is an entry of this term: of an older
    /// one a majority may still be replaced (thesis, figure 3.7).
    mutating func commitWhatIsAgreed() -> Bool {
        let index = table.agreedIndex()
        guard index > log.committed, log.contains(EntryID(term: term, index: index)) else {
            return false
        }
        log.commit(upTo: index)
        return true
    }
}

// MARK: - Handing over

extension RaftNode {
    /// Hands leadership to another voter, as soon as it has the whole log. Given up after an
    /// election timeout. Until then proposals are dropped.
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

// MARK: - What the shell reports

extension RaftNode {
    /// The last message to a replica could not be sent: what is in flight is probably lost.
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

    /// A snapshot has been delivered, or has failed. Without this the leader waits for ever if the
    /// follower's answer is lost.
    package mutating func reportSnapshot(to replica: ReplicaID, isDelivered: Bool) {
        guard role == .leader, let position = table.position(of: replica),
            table.members[position].state == .snapshot
        else { return }
        if !isDelivered { table.members[position].pendingSnapshot = 0 }
        table.members[position].becomeProbe()
        lines.debug(
            "\(id) snapshot \(isDelivered ? "succeeded" : "failed"), resumed sending replication "
                + "messages to \(replica) [\(table.members[position])]")
        // The next append waits for the follower's answer, or for a heartbeat.
        table.members[position].isFlowPaused = true
    }
}
