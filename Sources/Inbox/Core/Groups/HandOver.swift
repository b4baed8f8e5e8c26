import Base

/// The queue of an ended session that was a member of ordered groups. Its messages for those groups
/// go back to them, and the others are dropped. From `ClusterVersion.fingerprints` on.
///
/// The entries are no longer in memory. Their rows are `DiscardedRows`, whose deletion waits.
struct HandOver: Equatable {
    /// The entries that have been neither returned nor counted as dropped.
    var sequences: Range<UInt64>
    /// The client may have received the entries up to this one.
    var sentThrough: UInt64
    /// The IDs of the groups' inboxes.
    var groups: [[UInt8]]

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

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: sequences.lowerBound)
        writer.append(bigEndian: sequences.upperBound)
        writer.append(bigEndian: sentThrough)
        writer.append(list16: groups) { $0.append(lengthPrefixed16: $1) }
    }
}

extension HandOver {
    init(_ fields: inout FieldReader) {
        let (first, end) = (fields.u64(), fields.u64())
        self.init(
            sequences: first..<max(first, end), sentThrough: fields.u64(),
            groups: fields.list16 { $0.bytes16() })
    }
}
