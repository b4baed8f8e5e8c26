import Base

/// The queue of an ended session that was a member of ordered groups. Its messages for those groups
/// go back to them, and the others are dropped. From `ClusterVersion.fingerprints` on.
///
/// The entries are no longer in memory. Their rows are `DiscardedRows`, whose deletion waits.
///
/// A group ends with its last member, and so do these messages. From `ClusterVersion.backlogs` on,
/// the first step finds out which groups have ended. The client's next connection waits for that
/// step, because it could otherwise join first, and get the messages that it has just discarded.
struct HandOver: Equatable, WireRecord {
    /// The entries that have been neither returned nor counted as dropped.
    var sequences: Range<UInt64>
    /// The client may have received the entries up to this one.
    var sentThrough: UInt64
    /// The IDs of the groups' inboxes.
    var groups: [[UInt8]]
    /// What the entries hold. Empty before `ClusterVersion.backlogs`.
    var backlog = HandOverBacklog()
    /// The incarnation of the session, until its first step is done. Otherwise 0.
    var leavingIncarnation: UInt64 = 0

    /// The position in `groups` of the group that gets the entry, or nil if the entry is dropped.
    func group(of entry: StoredEntry, at sequence: UInt64) -> Int? {
        let qos = entry.flags & 3
        // Only QoS 1 may go to another member if this one may have received it [MQTT-4.8.2-5].
        guard qos == 1 || qos == 2 && sequence > sentThrough, entry.body == nil,
            entry.idBytes.count >= 4
        else { return nil }
        let mark = entry.idBytes.suffix(4).reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
        return groups.firstIndex { OrderedGroupMark.of($0) == mark }
    }

    static var blank: Self { Self(sequences: 0..<0, sentThrough: 0, groups: []) }

    mutating func code(_ wire: inout Wire) {
        var (first, end) = (sequences.lowerBound, sequences.upperBound)
        wire.field(&first)
        wire.field(&end)
        sequences = first..<max(first, end)
        wire.field(&sentThrough)
        wire.list(&groups, .u16, blank: []) { $0.bytes16(&$1) }
        guard wire.continues(if: !backlog.isEmpty || leavingIncarnation != 0) else { return }
        wire.field(&backlog)
        wire.field(&leavingIncarnation)
    }
}
