import Base

/// Applies member updates.
extension MembershipMachine {
    /// Applies a received member update. In a state exchange (`teller` is the peer), a `dead`
    /// update may be stale or come from the other side of a partition. It is downgraded to
    /// `suspect`, so that the member can refute it.
    mutating func hear(_ heard: MemberUpdate, exchangedBy teller: NodeID? = nil, _ now: Instant) {
        if heard.node == own.node { return applyUpdateAboutSelf(heard, now) }
        guard options.versions.common(with: heard.versions) != nil else {
            return warn(.incompatible(heard.versions, at: heard.address), now)
        }
        guard let index = table.index(of: heard.node) else { return admit(heard, now) }
        let known = table[index].memberUpdate
        if heard.epoch == known.epoch, heard.address != known.address, known.state.isPresent,
            heard.state.isPresent
        {
            return warn(.duplicateNode(known.node, known.address, heard.address), now)
        }
        var memberUpdate = heard
        if let teller, heard.state == .dead, known.state.isPresent {
            memberUpdate.state = .suspect
            memberUpdate.accuser = teller
        }
        if memberUpdate.state == .suspect, memberUpdate.rank == known.rank {
            return accuse(memberUpdate, index, now)
        }
        guard memberUpdate.isLater(than: known) else { return }
        if memberUpdate.state == .suspect {
            accuse(memberUpdate, index, now)
        } else {
            apply(memberUpdate, to: index, now)
        }
    }

    /// Adds an unknown member. Updates that say `dead` or `left` add nothing. Otherwise nodes would
    /// keep relearning dead members from each other after forgetting them.
    private mutating func admit(_ memberUpdate: MemberUpdate, _ now: Instant) {
        guard memberUpdate.state.isPresent, memberUpdate.address.isReachable else { return }
        var first = memberUpdate
        first.state = .alive
        first.accuser = NodeID(0)
        let record = MemberRecord(
            memberUpdate: first, since: now, metadata: NodeMetadata(epoch: first.epoch))
        guard let index = table.insert(record) else { return warn(.tableFull(first.node), now) }
        ring.insert(first.node, &random)
        update.insert(first)
        actions.append(.tell(.member(table[index].member, before: nil)))
        if memberUpdate.state == .suspect { accuse(memberUpdate, index, now) }
    }

    /// Applies a suspicion. The first one starts the timer within which the member can refute it,
    /// and confirmations by other nodes shorten that timer. Only new confirmations are rebroadcast
    /// (Lifeguard).
    mutating func accuse(_ memberUpdate: MemberUpdate, _ index: Int, _ now: Instant) {
        guard table[index].suspicion == nil || table[index].memberUpdate.rank != memberUpdate.rank
        else {
            let isNew = table.change(index) {
                $0.suspicion?.confirm(by: memberUpdate.accuser) ?? false
            }
            if isNew { update.insert(memberUpdate) }
            return
        }
        apply(memberUpdate, to: index, now)
        let count = table.presentCount
        table.change(index) {
            $0.suspicion = Suspicion(
                by: memberUpdate.accuser, at: now, members: count, options: options)
        }
    }

    /// Stores the update and queues it for broadcast.
    mutating func apply(_ memberUpdate: MemberUpdate, to index: Int, _ now: Instant) {
        let before = table[index].memberUpdate
        table.change(index) { record in
            record.memberUpdate = memberUpdate
            record.suspicion = nil
            if before.state != memberUpdate.state { record.since = now }
            if record.metadata.epoch < memberUpdate.epoch {
                record.metadata = NodeMetadata(epoch: memberUpdate.epoch)
            }
        }
        if !before.state.isPresent, memberUpdate.state.isPresent {
            ring.insert(memberUpdate.node, &random)
        } else if before.state.isPresent, !memberUpdate.state.isPresent {
            ring.remove(memberUpdate.node)
        }
        // Cancel a probe of a member that is gone. A probe of an earlier epoch proves nothing about
        // the new one either.
        if probe?.node == memberUpdate.node,
            !memberUpdate.state.isPresent || memberUpdate.epoch != before.epoch
        {
            probe = nil
        }
        update.insert(memberUpdate)
        if before.state != memberUpdate.state || before.epoch != memberUpdate.epoch
            || before.address != memberUpdate.address
        {
            actions.append(.tell(.member(table[index].member, before: before.state)))
        }
    }

    // MARK: This node

    /// Handles an update about this node. Refutes it, unless it refers to another process with the
    /// same ID.
    private mutating func applyUpdateAboutSelf(_ heard: MemberUpdate, _ now: Instant) {
        if heard.epoch > own.epoch {
            if !heard.state.isPresent || heard.address == own.address { return outlive(heard) }
            phase = .superseded
            return warn(.ownNodeTaken(by: heard.address, isSuperseded: true), now)
        }
        guard heard.epoch == own.epoch else { return }
        if heard.state == .alive, heard.address != own.address {
            return warn(.ownNodeTaken(by: heard.address, isSuperseded: false), now)
        }
        guard heard.isLater(than: own) else { return }
        own.incarnation = heard.incarnation + 1
        counters.refutations += 1
        if phase == .member { health.worsen() }
        broadcastOwnState()
    }

    /// Refutes an update about a later process that has ended. Front nodes remember one when the
    /// stores are put back from copies. Whether this node's data may be used is not decided here.
    private mutating func outlive(_ heard: MemberUpdate) {
        guard let index = table.index(of: own.node) else { return }
        own.epoch = heard.epoch
        own.incarnation = heard.incarnation + 1
        table.change(index) { $0.metadata.move(to: heard.epoch) }
        counters.refutations += 1
        broadcastOwnState()
    }

    /// Stores and broadcasts this node's own state after it has changed.
    mutating func broadcastOwnState() {
        guard let index = table.index(of: own.node) else { return }
        let own = own
        table.change(index) { $0.memberUpdate = own }
        update.insert(own)
    }

    // MARK: Node metadata

    mutating func hear(
        _ metadataEntry: MetadataEntry, of node: NodeID, epoch: LivenessEpoch, _ now: Instant,
        _ wallTime: WallTime
    ) {
        guard node != own.node, let index = table.index(of: node),
            table[index].memberUpdate.epoch == epoch
        else { return }
        if !clock.hear(metadataEntry.stamp, wallTime) { counters.stampsAhead += 1 }
        guard table.change(index, { $0.metadata.hear(metadataEntry, epoch: epoch) }) else { return }
        update.insert(metadataEntry, of: node, epoch: epoch)
        actions.append(.tell(.metadata(table[index].member)))
    }
}
