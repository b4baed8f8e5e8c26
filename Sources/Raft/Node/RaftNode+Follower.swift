import Base

extension RaftNode {
    mutating func stepFollower(_ message: RaftMessage) -> StepResult {
        switch message.kind {
        case .propose:
            return forwardProposal(message)
        case .append:
            recordLeaderContact(message.from)
            return handleAppend(message)
        case .heartbeat:
            recordLeaderContact(message.from)
            return handleHeartbeat(message)
        case .snapshot:
            recordLeaderContact(message.from)
            return handleSnapshot(message)
        case .transferLeader:
            forwardToLeader(message, "leader transfer msg")
        case .readIndex:
            forwardToLeader(message, "index reading msg")
        case .readIndexResponse:
            readStates.append(ReadState(index: message.index, context: message.hint))
        case .timeoutNow:
            lines.info(
                "\(id) [term \(term)] received MsgTimeoutNow from \(message.from) and starts an "
                    + "election to get leadership.")
            // Skip the pre-vote, because this replica is not recovering from a partition.
            campaignIfAllowed(.transfer)
        case .appendResponse, .vote, .voteResponse, .preVote, .preVoteResponse, .heartbeatResponse,
            .storageAppend, .storageAppendResponse, .storageApply, .storageApplyResponse:
            break
        }
        return .taken
    }

    private mutating func recordLeaderContact(_ sender: ReplicaID) {
        electionElapsedTicks = 0
        leader = sender
    }

    private mutating func forwardProposal(_ message: RaftMessage) -> StepResult {
        if leader == .none {
            lines.info("\(id) no leader at term \(term); dropping proposal")
            return .proposalDropped
        }
        if options.disablesProposalForwarding {
            lines.info(
                "\(id) not forwarding to leader \(leader) at term \(term); dropping proposal")
            return .proposalDropped
        }
        forwardToLeader(message, "proposal")
        return .taken
    }

    private mutating func forwardToLeader(_ message: RaftMessage, _ what: @autoclosure () -> String)
    {
        if leader == .none {
            lines.info("\(id) no leader at term \(term); dropping \(what())")
            return
        }
        var message = message
        message.to = leader
        send(message)
    }

    private mutating func handleAppend(_ message: RaftMessage) -> StepResult {
        if message.index < log.committed {
            respond(message, index: log.committed)
            return .taken
        }
        let previous = EntryID(term: message.logTerm, index: message.index)
        switch log.append(message.entries, after: previous, leaderCommit: message.commit) {
        case .matches(let index):
            respond(message, index: index)
        case .differs:
            lines.debug(
                "\(id) [logterm: \(log.termOrZero(at: message.index)), index: \(message.index)] "
                    + "rejected MsgApp [logterm: \(message.logTerm), index: \(message.index)] from "
                    + "\(message.from)")
            rejectAppend(message)
        case .contradicts:
            lines.error(
                "\(id) refuses entries from \(message.from) that replace committed ones "
                    + "[committed: \(log.committed)]")
            return .refused
        }
        return .taken
    }

    private mutating func respond(_ message: RaftMessage, index: UInt64) {
        send(RaftMessage(.appendResponse, to: message.from, index: index))
    }

    /// Rejects an append, with a hint of where the logs may match. Terms only increase, so the logs
    /// cannot match at an entry whose term is higher than the leader's term at the rejected index.
    /// With this hint, a long divergent tail costs one round trip per term instead of one per
    /// entry.
    private mutating func rejectAppend(_ message: RaftMessage) {
        let agreement = log.latestPossibleMatch(
            upTo: min(message.index, log.last.index), term: message.logTerm)
        var response = RaftMessage(
            .appendResponse, to: message.from, index: message.index, logTerm: agreement.term)
        response.isRejected = true
        response.hint = agreement.index
        send(response)
    }

    private mutating func handleHeartbeat(_ message: RaftMessage) -> StepResult {
        if message.commit > log.last.index {
            // The leader believes that this replica has entries that it lacks. Either the leader is
            // wrong, or the local disk has lost acknowledged entries, in which case this replica's
            // votes cannot be trusted.
            lines.error(
                "\(id) has lost entries: \(message.from) says commit \(message.commit), the log "
                    + "ends at \(log.last.index)")
            return .refused
        }
        log.commit(upTo: message.commit)
        if message.index > 0, quiesce(at: message) { return .taken }
        var response = RaftMessage(.heartbeatResponse, to: message.from)
        response.hint = message.hint
        send(response)
        return .taken
    }
}

// MARK: - Snapshots

extension RaftNode {
    private mutating func handleSnapshot(_ message: RaftMessage) -> StepResult {
        guard let snapshot = message.snapshot, snapshot.last.index > 0,
            max(snapshot.last.index, snapshot.last.term) < 1 << 62,
            snapshot.configuration.isConsistent
        else { return .refused }
        let position = "[index: \(snapshot.last.index), term: \(snapshot.last.term)]"
        if restore(snapshot) {
            lines.info("\(id) [commit: \(log.committed)] restored snapshot \(position)")
            respond(message, index: log.last.index)
        } else {
            lines.info("\(id) [commit: \(log.committed)] ignored snapshot \(position)")
            respond(message, index: log.committed)
        }
        return .taken
    }

    /// Replaces the log with a snapshot. Returns false if the snapshot is not installed, for
    /// example because the log already covers it.
    private mutating func restore(_ snapshot: RaftSnapshot) -> Bool {
        let last = snapshot.last
        if last.index <= log.committed { return false }
        if !snapshot.configuration.members.contains(id) {
            lines.warning(
                "\(id) attempted to restore snapshot but it is not in the ConfState "
                    + "\(snapshot.configuration); should never happen")
            return false
        }
        if log.contains(last) {
            lines.info(
                "\(logLine) fast-forwarded commit to snapshot [index: \(last.index), term: "
                    + "\(last.term)]")
            log.commit(upTo: last.index)
            return false
        }
        log.restore(snapshot)
        table = ProgressTable(
            snapshot.configuration, lastIndex: last.index,
            inflights: InflightWindow(
                countMax: options.inflightCountMax, byteCountMax: options.inflightByteCountMax))
        activate(snapshot.configuration)
        lines.info("\(logLine) restored snapshot [index: \(last.index), term: \(last.term)]")
        return true
    }

    private var logLine: String {
        "\(id) [commit: \(log.committed), lastindex: \(log.last.index), lastterm: "
            + "\(log.last.term)]"
    }

    /// Records that storage and the state machine have installed a snapshot.
    mutating func didInstall(_ snapshot: RaftSnapshot) {
        log.becomeStable(snapshot)
        didApply(upTo: snapshot.last.index, weight: 0)
    }
}
