import Base
import RangeAPI

/// Keeps queued messages that lie outside the session's mount point, because the client may return
/// to its other listener. From `ClusterVersion.movesMountPoints` on.
///
/// ```
///   pushed ──`AcknowledgementKind.setAside`──> set aside ──attach with another prefix──> counted
///                                                  └──expiry, or too little room──> dropped
/// ```
/// The index has no topics, so only the owner can tell which entries are outside. An entry that is
/// set aside stays in memory and in its place, and every new connection is offered it. It is one of
/// the `DeniedEntries`, so it neither displaces nor delays a new message. These entries have an
/// allowance of the size of the queue's limits.
extension InboxMachine {
    /// Carries out the `setAside` acknowledgements among `entries`.
    @inline(never)
    func setAside(
        _ entries: [AcknowledgeCommand.Entry], of index: Int32, _ queue: SessionQueue,
        _ output: MachineOutput
    ) {
        let sentThrough = sessions[index].pointee.sentThrough
        var newest: UInt64 = 0
        for acknowledged in entries where acknowledged.kind == .setAside {
            guard let at = queue.index(of: acknowledged.sequence), !queue.entries[at].isReleased
            else { continue }
            let entry = queue.entries[at]
            guard entry.isDenied || queue.denied.canCount(entry.byteCount) else {
                removeEntry(index, at, output)
                reportDropped(index, .queueFull, 1, output)
                continue
            }
            let item = SetAsideEntries.Item(
                sequence: entry.sequence, expiresAt: entry.expiresAt, wasDenied: entry.isDenied,
                wasSent: entry.sequence <= sentThrough)
            guard mount(index).setAside.insert(item) else { continue }
            queue.setDenied(true, at: at)
            beginKey(index, .setAside, item.sequence)
            beginValue()
            item.encode(into: &value)
            insert(output)
            newest = max(newest, item.sequence)
        }
        guard newest > sentThrough else { return }
        // Such an entry is never paged out. Its row lacks the flag, which paging would lose.
        recordSent(index, through: newest)
        putCounters(index, output)
    }

    /// Drops the oldest entries that are set aside, while they exceed their allowance or would soon
    /// keep new entries from getting a packet ID.
    @inline(never)
    func dropExcessSetAside(_ index: Int32, _ queue: SessionQueue, _ output: MachineOutput) {
        let session = sessions[index]
        guard let mount = session.pointee.extras?.mount else { return }
        var dropped = 0
        while let oldest = mount.setAside.all.first {
            if let at = position(of: oldest, in: queue) {
                let isFar = session.pointee.nextSequence - oldest.sequence > SetAsideEntries.spanMax
                guard isFar || queue.denied.exceeds(session.pointee.limits) else { break }
                removeEntry(index, at, output)
                dropped += 1
            }
            mount.setAside.removeFirst()
            deleteRow(of: oldest, index, output)
        }
        reportDropped(index, .queueFull, dropped, output)
        freeMountIfEmpty(index)
    }

    /// Called when a connection attaches. Drops the entries that have expired. With `countsAgain`,
    /// the others become ordinary entries, because this connection may get them.
    func reviewSetAside(_ index: Int32, countsAgain: Bool, _ output: MachineOutput) {
        guard let mount = sessions[index].pointee.extras?.mount else { return }
        let (queue, now) = (sessions[index].pointee.queue, time.milliseconds)
        func isExpired(_ item: SetAsideEntries.Item) -> Bool {
            item.expiresAt != 0 && item.expiresAt <= now
        }
        let ended = mount.setAside.remove {
            countsAgain || isExpired($0) || position(of: $0, in: queue) == nil
        }
        var expired = 0
        for item in ended {
            deleteRow(of: item, index, output)
            guard let at = position(of: item, in: queue) else { continue }
            if isExpired(item) {
                removeEntry(index, at, output)
                expired += 1
            } else {
                queue?.setDenied(item.wasDenied, at: at)
            }
        }
        reportDropped(index, .messageExpired, expired, output)
        freeMountIfEmpty(index)
    }

    /// The sequences of the entries that are set aside and that no connection has sent.
    func unsentSetAside(_ index: Int32) -> Set<UInt64> {
        let all = sessions[index].pointee.extras?.mount?.setAside.all ?? []
        return Set(all.lazy.filter { !$0.wasSent }.map(\.sequence))
    }

    /// The rows of the entries have been loaded before.
    func loadSetAside(_ item: SetAsideEntries.Item, of index: Int32) {
        _ = mount(index).setAside.insert(item)
        let queue = sessions[index].pointee.queue
        if let at = position(of: item, in: queue) { queue?.setDenied(true, at: at) }
    }

    /// Nil if the message has left the queue.
    private func position(of item: SetAsideEntries.Item, in queue: SessionQueue?) -> Int? {
        guard let queue, let at = queue.index(of: item.sequence), !queue.entries[at].isReleased
        else { return nil }
        return at
    }

    private func deleteRow(of item: SetAsideEntries.Item, _ index: Int32, _ output: MachineOutput) {
        beginKey(index, .setAside, item.sequence)
        delete(output)
    }
}
