extension RaftNode {
    /// Applies a committed configuration change. Called when the state machine applies the change's
    /// entry. An invalid change has no effect, identically on every replica.
    ///
    /// Do not call this for a change that the state machine rejects. Every replica must reject the
    /// same changes.
    @discardableResult
    package mutating func apply(
        _ change: ConfigurationChange
    ) throws(ConfigurationError) -> GroupConfiguration {
        let changed = try table.configuration.applying(change)
        wake()
        table = table.changed(to: changed, lastIndex: log.last.index)
        activate(changed)
        return changed
    }

    /// Updates the leader's state after the configuration has changed.
    mutating func activate(_ configuration: GroupConfiguration) {
        lines.info("\(id) switched to configuration \(configuration)")
        if role != .leader { return }
        guard configuration.voters.contains(id) else {
            if options.stepsDownOnRemoval { becomeFollower(term: term, leader: .none) }
            return
        }
        if advanceCommitIndex() {
            // The quorum is smaller now, so more entries were committed.
            broadcastAppend()
        } else {
            // Send to new members now, so that they need not wait for a heartbeat.
            var slice = SentSlice()
            for position in table.members.indices where table.members[position].id != id {
                _ = trySendAppend(to: position, evenIfEmpty: false, &slice)
            }
        }
        if transferee != .none, !configuration.voters.contains(transferee) { transferee = .none }
    }

    /// Records that the state machine has applied entries.
    mutating func didApply(_ entries: [RaftEntry]) {
        guard let last = entries.last else { return }
        didApply(
            upTo: last.index, weight: log.applyingWeightMax == .max ? 0 : entries.weight)
        uncommittedByteCount -= min(uncommittedByteCount, entries.payloadByteCount)
    }

    mutating func didApply(upTo index: UInt64, weight: UInt64) {
        log.didApply(upTo: max(index, log.applied), weight: weight)
        if table.configuration.leavesAutomatically { leaveJointConfiguration() }
    }

    /// A transfer of leadership drops this proposal. It is repeated with each applied entry, and
    /// after each election timeout, because an idle group applies none.
    mutating func leaveJointConfiguration() {
        guard log.applied >= pendingChangeIndex, role == .leader else { return }
        if case .dropped = propose([RaftEntry(kind: .configurationChange)]) {
            lines.debug(
                "not initiating automatic transition out of joint configuration "
                    + "\(table.configuration): raft proposal dropped")
        } else {
            lines.info(
                "initiating automatic transition out of joint configuration "
                    + "\(table.configuration)")
        }
    }
}
