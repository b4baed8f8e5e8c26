extension RaftNode {
    /// Puts a committed change into force, when the state machine applies its entry. A change that
    /// cannot be made changes nothing, and does so on every replica.
    ///
    /// Not called for a change that the state machine rejects; that, too, on every replica.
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

    /// What follows from a new configuration.
    mutating func activate(_ configuration: GroupConfiguration) {
        lines.info("\(id) switched to configuration \(configuration)")
        if role != .leader { return }
        guard configuration.voters.contains(id) else {
            if options.stepsDownOnRemoval { becomeFollower(term: term, leader: .none) }
            return
        }
        if commitWhatIsAgreed() {
            // Fewer have to agree now.
            broadcastAppend()
        } else {
            // New members need not wait for a heartbeat.
            var slice = SentSlice()
            for position in table.members.indices where table.members[position].id != id {
                _ = trySendAppend(to: position, evenIfEmpty: false, &slice)
            }
        }
        if transferee != .none, !configuration.voters.contains(transferee) { transferee = .none }
    }

    /// The state machine has applied entries.
    mutating func didApply(_ entries: [RaftEntry]) {
        guard let last = entries.last else { return }
        didApply(
            upTo: last.index, weight: log.applyingWeightMax == .max ? 0 : entries.weight)
        uncommittedByteCount -= min(uncommittedByteCount, entries.payloadByteCount)
    }

    mutating func didApply(upTo index: UInt64, weight: UInt64) {
        log.didApply(upTo: max(index, log.applied), weight: weight)
        guard table.configuration.leavesAutomatically, log.applied >= pendingChangeIndex,
            role == .leader
        else { return }
        // Tried with each entry that is applied, until it works or another leader does it.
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
