import Base
import Inbox
import MQTT

/// Keeps the queued messages that a session has got under an earlier mount point. The client may
/// return to its other listener; see `InboxMachine+SetAside`.
extension Deliverer {
    /// Finishes an entry that is outside the connection's mount point without dropping it. Returns
    /// false if it must be dropped. `group` is its `OrderedGroupMark`, if it has one.
    func keepOutside(
        _ message: inout Message, _ entry: PushedEntry, group: UInt32?, _ session: SessionHandle
    ) -> Bool {
        if let id = group.flatMap({ services.sessions.mounts.formerGroup(marked: $0, of: session) }
        ),
            services.callUp({ $0.returnEntry(&message, entry, toFormerGroup: id, session) })
        {
            finishStored(entry.sequence, size: entry.record.count, session)
            return true
        }
        guard entry.sequence != 0, services.sendBuffer.versions.active.movesMountPoints,
            let stored = session.pointee.stored, !isParentLevel(message, session)
        else { return false }
        // For this connection the entry is finished, so it frees its credit.
        finishStored(entry.sequence, size: entry.record.count, session)
        let last = stored.acknowledgements.lastIndex { $0.sequence == entry.sequence }
        if let last { stored.acknowledgements[last].kind = .setAside }
        return true
    }

    /// `PREFIX/#` matches the topics `PREFIX` and `PREFIX/`, which no earlier prefix has caused.
    private func isParentLevel(_ message: borrowing Message, _ session: SessionHandle) -> Bool {
        let topic = message.topicName[ReplayFilter.prefixSize(of: message)...]
        let prefix = services.sessions.mounts[session]?.prefix ?? []
        return prefix.starts(with: topic) && topic.count + 1 >= prefix.count
    }
}
