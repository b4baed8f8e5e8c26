extension RaftNode {
    /// One tick of the clock has passed.
    package mutating func tick() {
        if isQuiescent { return }
        if role == .leader { tickLeader() } else { tickFollower() }
    }

    private mutating func tickFollower() {
        electionElapsedTicks += 1
        if electionElapsedTicks < electionTimeoutTicks || !isPromotable { return }
        electionElapsedTicks = 0
        campaignIfAllowed(options.hasPreVote ? .preElection : .election)
    }

    private mutating func tickLeader() {
        heartbeatElapsedTicks += 1
        electionElapsedTicks += 1
        if electionElapsedTicks >= options.electionTicks {
            electionElapsedTicks = 0
            if options.checksQuorum { checkQuorum() }
            // Whoever was to lead has not managed in time.
            if role == .leader { transferee = .none }
        }
        if role != .leader || heartbeatElapsedTicks < options.heartbeatTicks { return }
        heartbeatElapsedTicks = 0
        if options.isQuiescenceAllowed, canStandStill {
            standStill()
        } else {
            broadcastHeartbeat()
        }
    }

    /// A leader that no quorum answers may have been replaced without knowing it.
    private mutating func checkQuorum() {
        if table.hasActiveQuorum() {
            isLeaseProven = true
        } else {
            lines.warning("\(id) stepped down to follower since quorum is not active")
            becomeFollower(term: term, leader: .none)
        }
        for position in table.members.indices where table.members[position].id != id {
            table.members[position].isRecentlyActive = false
        }
    }

    /// Makes a follower forget its leader, so that it grants votes although the leader was heard
    /// lately. For a shell that knows the leader to be dead.
    package mutating func forgetLeader() {
        if role != .follower { return }
        if options.readMode == .lease {
            lines.error("ignoring MsgForgetLeader due to ReadOnlyLeaseBased")
            return
        }
        if leader == .none { return }
        lines.info("\(id) forgetting leader \(leader) at term \(term)")
        leader = .none
    }
}

// MARK: - Quiescence

/// A group in which nothing happens stops its clock, so that a process can hold many thousands.
///
/// ```
///   leader: every member was heard lately and has the whole log, all of it is committed and
///           applied, nobody reads: the next heartbeat names the log's end, and it stands still
///   follower, whose log ends there too: stands still without an answer
///   follower that differs: answers, and that wakes the leader
/// ```
///
/// A lost heartbeat leaves a follower ticking: it asks for votes in the end, which wakes those whom
/// it asks; the leader's next heartbeat settles it. A learner must not ask: whoever runs the node
/// sends a message for it as long as it knows of no leader. After standing still a leader does not
/// trust its lease before a quorum has answered.
extension RaftNode {
    var canStandStill: Bool {
        log.committed == log.last.index && log.applied == log.committed && transferee == .none
            && reads.isEmpty && earlyReads.isEmpty && !table.configuration.voters.isJoint
            && table.members.allSatisfy { member in
                member.match == log.last.index && (member.id == id || member.isRecentlyActive)
            }
    }

    private mutating func standStill() {
        broadcastHeartbeat(stillAt: log.last)
        isQuiescent = true
        isLeaseProven = false
    }

    /// A follower is asked to stand still. False if it has something to say.
    mutating func standStill(at message: RaftMessage) -> Bool {
        let end = EntryID(term: message.logTerm, index: message.index)
        guard options.isQuiescenceAllowed, end == log.last, message.commit == end.index else {
            return false
        }
        isQuiescent = true
        return true
    }

    /// Starts the clock again. The shell calls this when the leader's node is held for dead; all
    /// else that matters wakes a replica by itself. `silence`: ticks since that node was last
    /// heard, which count as if the clock had gone on.
    package mutating func wake(afterSilence silence: Int = 0) {
        if !isQuiescent { return }
        isQuiescent = false
        electionElapsedTicks = silence
        // The next tick says that the leader lives.
        heartbeatElapsedTicks = options.heartbeatTicks
        for position in table.members.indices where table.members[position].id != id {
            table.members[position].isRecentlyActive = false
        }
    }
}
