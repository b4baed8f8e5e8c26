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
        guard entry.sequence != 0, let stored = session.pointee.stored,
            !isParentLevel(message, session)
        else { return false }
        if stored.hasOtherMountPoint { return leaveQueued(entry, stored, session) }
        guard services.sendBuffer.versions.active.movesMountPoints else { return false }
        // For this connection the entry is finished, so it frees its credit.
        finishStored(entry.sequence, size: entry.record.count, session)
        let last = stored.acknowledgements.lastIndex { $0.sequence == entry.sequence }
        if let last { stored.acknowledgements[last].kind = .setAside }
        return true
    }

    /// A session that has not moved yet can set nothing aside, so the entry stays unacknowledged.
    /// Returns false for a live message, which the session would not have got after its move.
    private func leaveQueued(_ entry: PushedEntry, _ stored: StoredState, _ session: SessionHandle)
        -> Bool
    {
        guard entry.sequence < stored.firstLive else { return false }
        finishStored(0, size: entry.record.count, session)
        stored.depthEstimate.finish(FinishedEntries(messages: 1, bytes: entry.record.count))
        return true
    }

    /// Handles a PUBREC that belongs to no message of this connection. If it is for one outside
    /// the mount point, that must not be sent again when the client returns to its earlier prefix.
    @inline(never)
    func acknowledgeEarlier(packetID: UInt16, _ session: SessionHandle) {
        guard session.pointee.isMounted, services.sendBuffer.versions.active.movesMountPoints,
            let stored = session.pointee.stored,
            stored.acknowledgements.count < InboxLimits.itemsPerCommandMax,
            (1..<InboxLimits.leasedPacketIDs.lowerBound).contains(packetID),
            UInt64(packetID) < stored.firstLive
        else { return }
        // The newest sequence with that packet ID that was queued before this connection.
        let last = stored.firstLive - 1
        let sequence = last - (last - UInt64(packetID)) % (InboxLimits.packetIDWindow + 1)
        stored.acknowledgements.append(.init(sequence: sequence, kind: .receivedEarlier))
        stored.marks.insert(.urgent)
        markAcknowledging(session)
    }

    /// `PREFIX/#` matches the topics `PREFIX` and `PREFIX/`, which no earlier prefix has caused.
    private func isParentLevel(_ message: borrowing Message, _ session: SessionHandle) -> Bool {
        let topic = message.topicName[ReplayFilter.prefixSize(of: message)...]
        let prefix = services.sessions.mounts[session]?.prefix ?? []
        return prefix.starts(with: topic) && topic.count + 1 >= prefix.count
    }
}
