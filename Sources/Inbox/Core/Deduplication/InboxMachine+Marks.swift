import Base
import MQTT
import RangeAPI

/// Deduplicates the messages of outboxes. A mark lasts until its outbox entries are done.
///
/// ```
///   leader: a queue has many marks ──request──> home worker ──pendingSources──> every inbox range
///   all replicas: delete the older marks that are not pending <──forgetSources──┘
/// ```
/// A queue thus holds `Options.marksKept` marks, and those of its recent and pending publishers.
extension InboxMachine {
    /// The outcome for a repeated message, or nil for a new one. A message that the full queue has
    /// dropped is dropped again, because the queue may have stored later ones of its outbox since.
    func earlierOutcome(_ index: Int32, _ source: OutboxSource) -> InsertOutcome? {
        guard let mark = sessions[index].pointee.extras?.sources[(source.identity, source.origin)]
        else { return nil }
        let sequence = sequence(of: source, after: mark.entries, index)
        guard mark.entries.has(sequence) else { return nil }
        return mark.entries.wasDropped(sequence) ? .droppedFullMessages : .duplicate
    }

    /// The source of a hand-over has one message, and its sequence counts the attempts to store it.
    /// Each new leader of the hand-over counts from 1, so the group continues the count itself.
    private func sequence(of source: OutboxSource, after seen: SequenceWindow, _ index: Int32)
        -> UInt64
    {
        guard source.origin == HandOverCommand.sourceOrigin, version.countsHandOvers,
            sessions[index].pointee.kind == .group
        else { return source.sequence }
        return seen.wasDropped(seen.highest) ? seen.highest + 1 : seen.highest
    }

    /// Records that the receiver has seen this entry of the publisher's outbox.
    func mark(
        _ index: Int32, _ source: OutboxSource, isDropped: Bool = false, _ output: MachineOutput
    ) {
        let extras = extras(index)
        var mark = SourceMark(
            identity: source.identity, origin: source.origin,
            entries: SequenceWindow(highest: source.sequence), usedAt: time.milliseconds)
        var added = source.sequence
        if let known = extras.sources[mark.key] {
            added = sequence(of: source, after: known.entries, index)
            mark.entries = known.entries
            mark.entries.add(added)
        } else if !version.keepsMarksUntilDone {
            if extras.sources.count >= InboxLimits.sourceMarksKept { evictSources(index, output) }
        } else if extras.sources.count >= options.marksKept {
            requestSweep(index, output)
        }
        if isDropped { mark.entries.markDropped(added) }
        extras.sources.put(mark)
        beginSourceKey(index, mark)
        beginValue()
        value.append(bigEndian: mark.entries.highest)
        value.append(bigEndian: mark.usedAt)
        value.append(bigEndian: mark.entries.earlier)
        if mark.entries.dropped != 0 { value.append(bigEndian: mark.entries.dropped) }
        put(output)
    }

    func removeSources(_ index: Int32, _ output: MachineOutput) {
        guard let extras = sessions[index].pointee.extras else { return }
        for mark in extras.sources.all {
            beginSourceKey(index, mark)
            delete(output)
        }
        extras.sources = SourceMarks()
    }

    /// A recovered group may use the numbers of its entries again. Its members would discard those
    /// messages as duplicates, so they forget each mark that may be of such an entry.
    func forgetGroupMarks(of index: Int32, _ output: MachineOutput) {
        guard version.forgetsGroupMarks, let marks = sessions[index].pointee.extras?.sources,
            marks.count > 0,
            subscriptionPage(index, skip: 0, bytesMax: .max).subscriptions.contains(where: {
                TopicPrefix(of: $0.filter)?.isShared == true
            })
        else { return }
        for mark in marks.all where mark.entries.highest == 1 && !mark.isTimestamp {
            remove(mark, of: index, output)
        }
    }

    private func remove(_ mark: SourceMark, of index: Int32, _ output: MachineOutput) {
        beginSourceKey(index, mark)
        delete(output)
        extras(index).sources.remove(mark.key)
    }

    private func beginSourceKey(_ index: Int32, _ mark: SourceMark) {
        beginKey(index, .source, mark.identity)
        key.append(bigEndian: mark.origin)
    }

    // MARK: Sweeps

    private func requestSweep(_ index: Int32, _ output: MachineOutput) {
        let now = time.milliseconds
        guard leaderTerm != nil, extras(index).sources.awaitsSweepUntil <= now else { return }
        extras(index).sources.awaitsSweepUntil = now + InboxLimits.sweepRetryMilliseconds
        let request = ForgetSourcesCommand(session: name(index), usedBefore: now)
        propose(.forgetSources(request), for: index, output)
    }

    func pendingSources(_ ticket: QueryTicket, _ output: MachineOutput) {
        var pending = PendingSources()
        for index in work where !extras(index).outbox.isEmpty {
            pending.insert(extras(index).outboxOrigin)
        }
        for index in groupRecords where sessions[index].pointee.extras?.group.taken.isEmpty == false
        {
            let group = name(index).clientID
            for taken in extras(index).group.taken {
                pending.insert(PendingSources.identity(ofEntry: taken.sequence, inGroup: group))
            }
        }
        for identity in handOverIdentities.values.joined() { pending.insert(identity) }
        output.respond(ticket) { writer in
            writer.append(status: .ok)
            pending.encode(into: &writer)
            writer.append(bigEndian: endBucket ?? 0)
        }
    }

    func forgetSources(_ command: ForgetSourcesCommand, _ output: MachineOutput) {
        guard version.keepsMarksUntilDone, let pending = command.pending else {
            return output.result.append(status: .malformed)
        }
        let index = find(command.session)
        output.result.append(status: index < 0 ? .noSession : .ok)
        guard index >= 0, let extras = sessions[index].pointee.extras else { return }
        let marks = extras.sources.slice(from: (command.first, 0), limit: InboxLimits.marksPerSweep)
        let countBefore = extras.sources.count
        for mark in marks
        where mark.usedAt < command.usedBefore && !mark.isTimestamp
            && !pending.mayContain(identity: mark.identity, origin: mark.origin)
        {
            remove(mark, of: index, output)
        }
        var next = command
        next.first = marks.last?.identity ?? 0
        let hasAdvanced = next.first > command.first || extras.sources.count < countBefore
        if marks.count == InboxLimits.marksPerSweep, hasAdvanced {
            if leaderTerm != nil { propose(.forgetSources(next), for: index, output) }
            return
        }
        extras.sources.awaitsSweepUntil = 0
        if extras.sources.count > options.marksKept { requestSweep(index, output) }
    }

    // MARK: Transfers

    /// Whether a group has moved a message into the queue of this client; see `InboxMachine+Takes`.
    func hasHadTransfers(_ index: Int32) -> Bool {
        version.settlesTransfers
            && sessions[index].pointee.extras?.sources.first?.isTimestamp == true
    }

    /// Call it after the transfer's own mark is stored.
    func recordTransfer(to index: Int32, _ output: MachineOutput) {
        if version.settlesTransfers, !hasHadTransfers(index) { renewSources(index, output) }
    }

    /// Removes the marks of a session that ends, except those that may be of transfers. These
    /// last for as long as a group has their entries, even if the client starts a new session.
    func endSources(_ index: Int32, _ output: MachineOutput) {
        guard hasHadTransfers(index) else { return removeSources(index, output) }
        for mark in extras(index).sources.all where mark.entries.highest != 1 && !mark.isTimestamp {
            remove(mark, of: index, output)
        }
        renewSources(index, output)
    }

    /// The outcome of an insert for a session that does not exist.
    @inline(never)
    func outcomeWithoutSession(
        _ receiver: InsertReceiver, in tenant: UInt32?, _ source: OutboxSource?
    ) -> InsertOutcome {
        guard version.settlesTransfers, receiver.options.sparesOthers, let tenant, let source else {
            return .noSession
        }
        let index = sessions.find(tenant, receiver.clientID)
        return index >= 0 && earlierOutcome(index, source) == .duplicate ? .duplicate : .noSession
    }

    // MARK: Ended groups and members

    /// Keeps the marks of a residue for `endedGroupMilliseconds` from now.
    func renewSources(_ index: Int32, _ output: MachineOutput) {
        guard let first = extras(index).sources.first else { return }
        let (identity, origin) = version.keepsMarksUntilDone ? (0, 0) : first.key
        let sequence = first.entries.highest
        mark(index, OutboxSource(identity: identity, origin: origin, sequence: sequence), output)
    }

    /// When `reviewEndedGroup` is due, or `UInt64.max` for any other record.
    func sourcesExpireAt(_ index: Int32) -> UInt64 {
        guard sessions[index].pointee.kind == .residue,
            let marks = sessions[index].pointee.extras?.sources, let first = marks.first
        else { return .max }
        let last = first.isTimestamp ? first.usedAt : marks.all.reduce(0) { max($0, $1.usedAt) }
        return last + InboxLimits.endedGroupMilliseconds
    }

    func reviewEndedGroup(_ index: Int32, _ output: MachineOutput) {
        guard version.keepsMarksUntilDone, !extras(index).sources.all.allSatisfy(\.isTimestamp)
        else {
            return removeSources(index, output)
        }
        renewSources(index, output)
        requestSweep(index, output)
    }

    // MARK: Before `ClusterVersion.budgets`

    /// Evicts the least recently used marks if they are old, or if there are too many. Marks of the
    /// same second go together, so that a long list is not scanned for every message.
    private func evictSources(_ index: Int32, _ output: MachineOutput) {
        let extras = extras(index)
        let second = time.milliseconds / 1000
        func isOld(_ usedAt: UInt64) -> Bool {
            (usedAt + InboxLimits.sourceMarkMilliseconds) / 1000 < second
        }
        let isFull = extras.sources.count >= InboxLimits.sourceMarksMax
        guard isFull || isOld(extras.sources.usedSince) else { return }
        let oldest = extras.sources.all.lazy.map(\.usedAt).min() ?? 0
        extras.sources.usedSince = oldest
        // A replica that loaded its state from rows reaches this point more often, so reaching it
        // must not by itself evict anything.
        let most =
            isOld(oldest)
            ? InboxLimits.sourceMarksKept
            : isFull ? InboxLimits.sourceMarksMax - InboxLimits.sourceMarksKept / 2 : .max
        let excess = extras.sources.count + 1 - most
        guard excess > 0 else { return }
        let due = extras.sources.all.filter { $0.usedAt / 1000 == oldest / 1000 }
        for mark in due.prefix(excess) { remove(mark, of: index, output) }
    }
}
