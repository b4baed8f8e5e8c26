import Base

/// The immediate result of a proposal. The proposal is committed only once a `Ready` lists it as
/// committed.
package enum ProposalResult: Equatable, Sendable {
    /// Appended to the leader's log. A later leader may still overwrite it.
    case appended(EntryID)
    /// The configuration change is not valid at the moment, so an empty entry was appended instead.
    case ignored(EntryID)
    /// Forwarded to the leader.
    case passedOn
    /// Dropped because there is no leader, a leadership transfer is in progress, or too much data
    /// is uncommitted.
    case dropped
}

extension RaftNode {
    /// Proposes a state machine command. Callers should batch one turn's commands into one payload.
    package mutating func propose(_ payload: [UInt8]) -> ProposalResult {
        propose(RaftEntry(payload: payload))
    }

    /// Proposes a command whose commit the followers need not learn at once. They learn it with the
    /// next heartbeat, with the next entry that is proposed in another way, or with an append once
    /// `deferredNoticesMax` entries are committed. The leader applies the command as early as any
    /// other. For `skipsSpares`, see `RaftNode+Spares`.
    package mutating func proposeDeferringNotice(
        _ payload: [UInt8], skipsSpares: Bool = false
    ) -> ProposalResult {
        guard role == .leader else { return propose(payload) }
        wake()
        return propose([RaftEntry(payload: payload)], defersNotice: true, skipsSpares: skipsSpares)
    }

    package static var deferredNoticesMax: UInt64 { 16 }

    /// Proposes a membership change. Only one change may be pending at a time. To leave a joint
    /// configuration that is not left automatically, propose an empty change.
    ///
    /// A change takes effect on a replica only when that replica applies it. The leader should
    /// therefore be a replica that stays in the group (see `transferLeader`), and the group should
    /// keep three voters. Otherwise the group can get stuck if the departing replicas have more of
    /// the log than the remaining ones and the commit of the change is not propagated. The
    /// remaining replicas then cannot win an election, and the departing ones may not start one.
    package mutating func propose(_ change: ConfigurationChange) -> ProposalResult {
        propose(RaftEntry(kind: .configurationChange, payload: change.payload))
    }

    package mutating func propose(_ entry: RaftEntry) -> ProposalResult {
        wake()
        if role == .leader { return propose([entry]) }
        let message = RaftMessage(.propose, to: .none, from: id, entries: [entry])
        return step(message) == .taken ? .passedOn : .dropped
    }

    /// Handles a proposal on the leader.
    mutating func propose(
        _ entries: consuming [RaftEntry], defersNotice: Bool = false, skipsSpares: Bool = false
    ) -> ProposalResult {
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
        let noticeLimit = min(log.noticeLimit, log.last.index)
        if !append(entries) { return .dropped }
        if defersNotice {
            let isFarBehind = log.committed >= noticeLimit + Self.deferredNoticesMax
            log.noticeLimit = isFarBehind ? log.committed : noticeLimit
        }
        if skipsSpares, log.noticeLimit == noticeLimit {
            sendAppendSkippingSpares()
        } else {
            broadcastAppend()
        }
        return isIgnored ? .ignored(log.last) : .appended(log.last)
    }

    /// Whether a configuration change may be appended now. This check is best effort: the change is
    /// validated against the configuration that is current when it is applied.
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

    /// Appends entries to the leader's log. Returns false if too much data is uncommitted. Entries
    /// without a payload are never rejected. The size of the new entries is ignored, because
    /// otherwise small entries could starve a large one.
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
        log.noticeLimit = .max
        // Like any other replica's copy, the leader's own copy counts only once it is on disk.
        send(RaftMessage(.appendResponse, to: id, index: log.last.index))
        return true
    }
}

extension ConfigurationChange {
    /// Formats the change as the shared test scripts expect it.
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
