extension RaftNode {
    /// Advances the logical clock by one tick. A follower campaigns `campaignDelay` ticks after its
    /// election timeout, but grants votes as usual.
    package mutating func tick(campaignDelay: Int = 0) {
        if isQuiescent { return }
        if role == .leader { tickLeader() } else { tickFollower(campaignDelay) }
    }

    private mutating func tickFollower(_ campaignDelay: Int) {
        electionElapsedTicks += 1
        if electionElapsedTicks < electionTimeoutTicks + campaignDelay || !isPromotable { return }
        electionElapsedTicks = 0
        campaignIfAllowed(options.hasPreVote ? .preElection : .election)
    }

    private mutating func tickLeader() {
        heartbeatElapsedTicks += 1
        electionElapsedTicks += 1
        if electionElapsedTicks >= options.electionTicks {
            electionElapsedTicks = 0
            if options.checksQuorum { checkQuorum() }
            // Abandon a leadership transfer that did not finish in time.
            if role == .leader { transferee = .none }
            if table.configuration.leavesAutomatically { leaveJointConfiguration() }
        }
        if role != .leader || heartbeatElapsedTicks < options.heartbeatTicks { return }
        heartbeatElapsedTicks = 0
        if options.isQuiescenceAllowed, canQuiesce {
            quiesce()
        } else {
            broadcastHeartbeat()
        }
    }

    /// Steps down if no quorum has responded, because the leader may have been replaced without
    /// knowing it.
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

    /// Makes a follower forget its leader, so that it grants votes even if it heard from the leader
    /// recently. For use by a shell that knows that the leader is dead.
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

/// An idle group stops ticking (quiesces), so that a process can hold many thousands of groups.
///
/// ```
///    leader: every member is recently active and has the whole log, the log is committed and
///            applied, no read is pending: it sends a heartbeat with the log's end and quiesces
///    follower whose log ends there too: quiesces without responding
///    follower whose log differs: responds, which wakes the leader
/// ```
///
/// If that heartbeat is lost, the follower keeps ticking and eventually requests votes. This wakes
/// the recipients, and the leader's next heartbeat resolves the situation. A learner must not
/// request votes, so the code that drives the node sends a message on its behalf for as long as it
/// knows no leader. After quiescing, a leader does not trust its lease until a quorum has
/// responded.
extension RaftNode {
    var canQuiesce: Bool {
        log.committed == log.last.index && log.applied == log.committed && transferee == .none
            && reads.isEmpty && deferredReads.isEmpty && !table.configuration.voters.isJoint
            && table.members.allSatisfy { member in
                member.match == log.last.index && (member.id == id || member.isRecentlyActive)
            }
    }

    private mutating func quiesce() {
        broadcastHeartbeat(quiescingAt: log.last)
        isQuiescent = true
        isLeaseProven = false
    }

    /// Handles the leader's request to quiesce. Returns false if the follower cannot quiesce and
    /// must respond.
    mutating func quiesce(at message: RaftMessage) -> Bool {
        let end = EntryID(term: message.logTerm, index: message.index)
        guard options.isQuiescenceAllowed, end == log.last, message.commit == end.index else {
            return false
        }
        isQuiescent = true
        return true
    }

    /// Resumes ticking. The shell calls this when it considers the leader's node dead. Every other
    /// relevant event wakes a replica automatically. `silence` is the number of ticks since that
    /// node was last heard from. They count towards the election timeout as if the replica had kept
    /// ticking. Without `involvingLearners`, a leader may quiesce again before they have responded.
    package mutating func wake(afterSilence silence: Int = 0, involvingLearners: Bool = true) {
        if !isQuiescent { return }
        isQuiescent = false
        electionElapsedTicks = silence
        // Make a leader send a heartbeat on the next tick. A read sends its own.
        heartbeatElapsedTicks = involvingLearners ? options.heartbeatTicks : 0
        for position in table.members.indices where table.members[position].id != id {
            if !involvingLearners, table.members[position].isLearner { continue }
            table.members[position].isRecentlyActive = false
        }
    }
}
