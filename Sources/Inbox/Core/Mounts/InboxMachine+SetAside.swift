import Base
import RangeAPI

/// Keeps queued messages that lie outside the session's mount point, because the client may return
/// to its other listener. From `ClusterVersion.movesMountPoints` on.
///
/// ```
///   pushed ──`AcknowledgementKind.setAside`──> set aside ──attach with another prefix──> counted
///                                                  └──expiry, or drop policy──> dropped
/// ```
/// The index has no topics, so only the owner can tell which entries are outside. An entry that is
/// set aside stays in memory and in its place. It is not pushed and holds no packet ID. It is one
/// of the `DeniedEntries`, so it neither displaces nor delays a new message.
///
/// These entries need no limit of their own. Only what was queued before a move is set aside, and
/// it counts again under its own prefix. So each prefix has at most what the queue admits.
extension InboxMachine {
    /// Carries out the `setAside` acknowledgements among `entries`.
    @inline(never)
    func setAside(
        _ entries: [AcknowledgeCommand.Entry], of index: Int32, _ queue: SessionQueue,
        _ output: MachineOutput
    ) {
        let (mount, sentThrough) = (mount(index), sessions[index].pointee.sentThrough)
        var changed: [SetAsideEntries.Run] = []
        var dropped = 0
        for acknowledged in entries where acknowledged.kind == .setAside {
            let sequence = acknowledged.sequence
            guard let at = queue.index(of: sequence), !mount.setAside.contains(sequence) else {
                continue
            }
            let entry = queue.entries[at]
            // A later entry has come through a filter that cannot move, such as another user's.
            guard sequence < mount.movedAt, !entry.isReleased else {
                removeEntry(index, at, output)
                if !entry.isReleased { dropped += 1 }
                continue
            }
            let terms = SetAsideEntries.Terms(
                expiresAt: entry.qos == 2 ? entry.expiresAt : 0, wasDenied: entry.isDenied,
                wasSent: sequence <= sentThrough)
            let run = mount.setAside.insert(.init(sequences: sequence..<sequence + 1, terms: terms))
            if changed.last?.sequences.first == run.sequences.first { changed.removeLast() }
            changed.append(run)
            queue.setDenied(true, at: at)
        }
        for run in changed {
            beginKey(index, .setAside, run.sequences.lowerBound)
            beginValue()
            run.encode(into: &value)
            put(output)
        }
        reportDropped(index, .notAuthorized, dropped, output)
        freeMountIfEmpty(index)
        guard let newest = changed.map({ $0.sequences.upperBound - 1 }).max(), newest > sentThrough
        else { return }
        // Such an entry is never paged out. Its row lacks the flag, which paging would lose.
        sessions[index].pointee.sentThrough = newest
        queue.keep(after: sentThrough, through: newest)
        putCounters(index, output)
    }

    /// Carries out `AcknowledgementKind.receivedEarlier` for the entry at this position.
    @inline(never)
    func finishReceived(at: Int, of index: Int32, _ queue: SessionQueue, _ output: MachineOutput) {
        let entry = queue.entries[at]
        // Beyond the window, the packet ID may be that of an older entry.
        guard entry.qos == 2, !entry.isReleased, entry.sequence < queue.windowEnd else { return }
        if let run = setAsideRun(containing: entry.sequence, of: index) {
            if run.terms.wasSent { removeEntry(index, at, output) }
        } else if entry.sequence <= sessions[index].pointee.sentThrough {
            releaseEntry(index, at, output)
        }
    }

    // MARK: Pushing

    @inline(never)
    func setAsideRun(containing sequence: UInt64, of index: Int32) -> SetAsideEntries.Run? {
        sessions[index].pointee.extras?.mount?.setAside.run(containing: sequence)
    }

    /// `SessionQueue.windowEnd` without the entries that are set aside.
    @inline(never)
    func windowEndPastSetAside(_ index: Int32) -> UInt64 {
        guard let queue = sessions[index].pointee.queue else { return .max }
        let at = positionPastSetAside(index, queue)
        let oldest = at < queue.entries.count ? queue.entries[at].sequence : queue.paged?.first
        return oldest.map { $0 + InboxLimits.packetIDWindow } ?? .max
    }

    /// The position of the oldest entry in memory that is not set aside, or else the end.
    func positionPastSetAside(_ index: Int32, _ queue: SessionQueue) -> Int {
        guard let mount = sessions[index].pointee.extras?.mount else { return queue.head }
        var at = queue.firstIndex(atOrAfter: mount.searchStart)
        while at < queue.entries.count {
            let entry = queue.entries[at]
            let run = mount.setAside.run(containing: entry.sequence)
            guard entry.isRemoved || run != nil else { break }
            mount.searchStart = run?.sequences.upperBound ?? entry.sequence + 1
            at = run == nil ? at + 1 : queue.firstIndex(atOrAfter: mount.searchStart)
        }
        return at
    }

    /// The packet IDs that the client may hold for QoS 2 entries, and that older entries need when
    /// they count again. The client would take those for repeats, and discard them.
    func contestedPacketIDs(_ index: Int32) -> [UInt16] {
        guard let queue = sessions[index].pointee.queue,
            let setAside = sessions[index].pointee.extras?.mount?.setAside, !setAside.runs.isEmpty
        else { return [] }
        let sentThrough = sessions[index].pointee.sentThrough
        let begun = queue.entries[queue.firstIndex(atOrAfter: queue.windowEnd)...].lazy.filter {
            !$0.isRemoved && $0.qos == 2 && ($0.isReleased || $0.sequence <= sentThrough)
                && !setAside.contains($0.sequence)
        }
        return begun.prefix(MoveResult.packetIDsMax).map {
            PushMessage.packetID(ofSequence: $0.sequence)
        }
    }

    // MARK: Counting

    /// The part of `backlog` that is set aside.
    @inline(never)
    func setAsideBacklog(_ index: Int32) -> (messages: UInt32, bytes: UInt64) {
        var total = (messages: UInt32(0), bytes: UInt64(0))
        guard let queue = sessions[index].pointee.queue else { return total }
        for run in sessions[index].pointee.extras?.mount?.setAside.runs ?? [] {
            for entry in queue.entries[positions(of: run, in: queue)] where !entry.isRemoved {
                total.messages += 1
                total.bytes += UInt64(entry.byteCount)
            }
        }
        return total
    }

    /// The connection must not wait for entries that it will never be pushed.
    func leaveOutSetAside(of index: Int32, from result: inout AttachResult) {
        let setAside = setAsideBacklog(index)
        result.queuedMessages -= setAside.messages
        result.queuedBytes -= setAside.bytes
    }

    /// The entries that are set aside and that no connection has sent.
    func unsentSetAside(_ index: Int32) -> SetAsideEntries {
        sessions[index].pointee.extras?.mount?.setAside.filter { !$0.terms.wasSent }
            ?? SetAsideEntries()
    }

    // MARK: Ending

    /// Called when a connection attaches. Drops the entries that have expired. With `countsAgain`,
    /// the others become ordinary entries, because this connection may get them.
    func reviewSetAside(_ index: Int32, countsAgain: Bool, _ output: MachineOutput) {
        guard let mount = sessions[index].pointee.extras?.mount else { return }
        let now = time.milliseconds
        let expired = removeSetAside(of: index, output) { entry, terms in
            isExpired(entry) || terms.expiresAt != 0 && terms.expiresAt <= now
        }
        reportDropped(index, .messageExpired, expired, output)
        var kept = SetAsideEntries()
        for run in mount.setAside.runs {
            if let queue = sessions[index].pointee.queue {
                let left = positions(of: run, in: queue).lazy.filter {
                    !queue.entries[$0].isRemoved
                }
                guard countsAgain || left.isEmpty else {
                    kept.append(run)
                    continue
                }
                for at in left { queue.setDenied(run.terms.wasDenied, at: at) }
            }
            beginKey(index, .setAside, run.sequences.lowerBound)
            delete(output)
        }
        mount.setAside = kept
        mount.searchStart = 0
        freeMountIfEmpty(index)
    }

    /// Call it when the session ends. The rest of its queue is deleted or handed over sequence by
    /// sequence, which must not begin far back at a few entries that were set aside long ago.
    func endSetAside(_ index: Int32, _ output: MachineOutput) {
        let session = sessions[index]
        if let queue = session.pointee.queue, !queue.isDense(end: session.pointee.nextSequence) {
            let dropped = removeSetAside(of: index, output) { _, _ in true }
            reportDropped(index, .leftBySession, dropped, output)
        }
        reviewSetAside(index, countsAgain: true, output)
    }

    /// Returns the number of the removed entries. Their runs stay.
    private func removeSetAside(
        of index: Int32, _ output: MachineOutput,
        where isRemoved: (SessionQueue.Entry, SetAsideEntries.Terms) -> Bool
    ) -> Int {
        guard let queue = sessions[index].pointee.queue else { return 0 }
        var sequences: [UInt64] = []
        for run in sessions[index].pointee.extras?.mount?.setAside.runs ?? [] {
            for entry in queue.entries[positions(of: run, in: queue)]
            where !entry.isRemoved && isRemoved(entry, run.terms) {
                sequences.append(entry.sequence)
            }
        }
        for sequence in sequences {
            if let at = queue.index(of: sequence) { removeEntry(index, at, output) }
        }
        return sequences.count
    }

    /// The rows of the entries have been loaded before.
    func loadSetAside(_ run: SetAsideEntries.Run, of index: Int32) {
        mount(index).setAside.append(run)
        guard let queue = sessions[index].pointee.queue else { return }
        for at in positions(of: run, in: queue) where !queue.entries[at].isRemoved {
            queue.setDenied(true, at: at)
        }
    }

    /// Some of them may be those of removed entries.
    private func positions(of run: SetAsideEntries.Run, in queue: SessionQueue) -> Range<Int> {
        let first = queue.firstIndex(atOrAfter: run.sequences.lowerBound)
        return first..<max(first, queue.firstIndex(atOrAfter: run.sequences.upperBound))
    }
}
