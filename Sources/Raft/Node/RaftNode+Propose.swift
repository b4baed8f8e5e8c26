import Base

/// What became of a proposal. Committed it is only when it comes out of a `Ready`.
package enum ProposalResult: Equatable, Sendable {
    /// In the leader's log. Another leader may still replace it.
    case appended(EntryID)
    /// A change that does not fit the configuration now: an empty entry stands in its place.
    case ignored(EntryID)
    /// On its way to the leader.
    case passedOn
    /// There is no leader, it hands over, or too much waits for its commit.
    case dropped
}

extension RaftNode {
    /// Proposes a command of the state machine. Batch what comes in one turn into one payload.
    package mutating func propose(_ payload: [UInt8]) -> ProposalResult {
        propose(RaftEntry(payload: payload))
    }

    /// Proposes a change of who belongs to the group. One at a time; a joint configuration that is
    /// not left by itself is left by a change without content.
    ///
    /// A change is in force on a replica when that applies it, not before. So let the leader be one
    /// who stays (`transferLeader`), and keep three voters: if those who leave have more of the log
    /// than those who stay, and it gets lost that the change is committed, then the one half is not
    /// elected and the other half may not stand for election.
    package mutating func propose(_ change: ConfigurationChange) -> ProposalResult {
        propose(RaftEntry(kind: .configurationChange, payload: change.payload))
    }

    package mutating func propose(_ entry: RaftEntry) -> ProposalResult {
        wake()
        if role == .leader { return propose([entry]) }
        let message = RaftMessage(.propose, to: .none, from: id, entries: [entry])
        return step(message) == .taken ? .passedOn : .dropped
    }

    /// The leader's part.
    mutating func propose(_ entries: consuming [RaftEntry]) -> ProposalResult {
        if entries.isEmpty || table.position(of: id) == nil { return .dropped }
        if transferee != .none {
            lines.debug(
                "\(id) [term \(term)] transfer leadership to \(transferee) is in progress; "
                    + "dropping proposal")
            return .dropped
        }
        var isIgnored = false
        for position in entries.indices where entries[position].kind != .command {
            guard let change = ConfigurationChange(payload: entries[position].payload) else {
                return .dropped
            }
            let index = log.last.index + 1 + UInt64(position)
            if admit(change, entries[position], at: index) { continue }
            entries[position] = RaftEntry()
            isIgnored = true
        }
        if !append(entries) { return .dropped }
        broadcastAppend()
        return isIgnored ? .ignored(log.last) : .appended(log.last)
    }

    /// Whether a change may enter the log now. The look is best effort: the configuration that
    /// counts is the one when it is applied.
    private mutating func admit(
        _ change: ConfigurationChange, _ entry: RaftEntry, at index: UInt64
    ) -> Bool {
        let isJoint = table.configuration.voters.isJoint
        var reason: String?
        if pendingChangeIndex > log.applied {
            reason =
                "possible unapplied conf change at index \(pendingChangeIndex) (applied to "
                + "\(log.applied))"
        } else if isJoint, !change.changes.isEmpty {
            reason = "must transition out of joint config first"
        } else if !isJoint, change.changes.isEmpty {
            reason = "not in joint state; refusing empty conf change"
        }
        if let reason, !options.acceptsAnyChange {
            lines.info(
                "\(id) ignoring conf change \(change.text(in: entry)) at config "
                    + "\(table.configuration): \(reason)")
            return false
        }
        pendingChangeIndex = index
        return true
    }

    /// Appends entries to the leader's log. False if too much waits for its commit. Entries without
    /// payload are never refused; how large the others are makes no difference, or small ones would
    /// keep a large one out for good.
    mutating func append(_ entries: consuming [RaftEntry]) -> Bool {
        let byteCount = entries.payloadByteCount
        if byteCount > 0, uncommittedByteCount >= options.uncommittedByteCountMax {
            lines.warning(
                "\(id) uncommitted entries have reached their size limit; dropping proposal")
            return false
        }
        uncommittedByteCount += byteCount
        for position in entries.indices {
            entries[position].term = term
            entries[position].index = log.last.index + 1 + UInt64(position)
        }
        log.append(entries)
        // The leader counts its own copy when it is on disk, like everybody's.
        send(RaftMessage(.appendResponse, to: id, index: log.last.index))
        return true
    }
}

extension ConfigurationChange {
    /// The change as the common scripts write it.
    func text(in entry: RaftEntry) -> String {
        if entry.payload.isEmpty { return "" }
        let changes = changes.map { "type:\($0.kind) node_id:\($0.replica.rawValue)" }
        if entry.kind == .singleChange { return changes.joined() }
        return (["transition:\(transition)"] + changes.map { "changes:{\($0)}" })
            .joined(separator: " ")
    }
}

extension ReplicaChange.Kind: CustomStringConvertible {
    package var description: String {
        switch self {
        case .addVoter: "ConfChangeAddNode"
        case .remove: "ConfChangeRemoveNode"
        case .update: "ConfChangeUpdateNode"
        case .addLearner: "ConfChangeAddLearnerNode"
        }
    }
}

extension ConfigurationChange.Transition: CustomStringConvertible {
    package var description: String {
        switch self {
        case .automatic: "ConfChangeTransitionAuto"
        case .jointImplicit: "ConfChangeTransitionJointImplicit"
        case .jointExplicit: "ConfChangeTransitionJointExplicit"
        }
    }
}
