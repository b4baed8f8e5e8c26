import Base

/// The entries of one queue that lie outside the session's mount point, in the order of their
/// sequences. See `InboxMachine+SetAside`.
///
/// An item may outlast its entry. The sequences span at most `spanMax`.
struct SetAsideEntries {
    /// What is needed to let an entry count again. Its row is: flags u8 | expires at u64.
    struct Item: Equatable {
        let sequence: UInt64
        /// As in the entry, which loses the expiry of QoS 2 once later entries have been sent.
        let expiresAt: UInt64
        /// Whether the entry was one of the `DeniedEntries` before.
        let wasDenied: Bool
        /// Whether an earlier connection may have sent it.
        let wasSent: Bool
    }

    /// How far an entry may lie behind the end of its queue. At `InboxLimits.packetIDWindow`, it
    /// would keep new entries from being pushed.
    static var spanMax: UInt64 { 60_000 }

    private(set) var all: ArraySlice<Item> = []

    /// Returns false if the sequence is known already.
    mutating func insert(_ item: Item) -> Bool {
        let position = all.indices.partitionPoint { all[$0].sequence >= item.sequence }
        guard position == all.endIndex || all[position].sequence != item.sequence else {
            return false
        }
        all.insert(item, at: position)
        return true
    }

    mutating func removeFirst() { all.removeFirst() }

    /// Returns the removed items.
    mutating func remove(where isRemoved: (Item) -> Bool) -> [Item] {
        let removed = all.filter(isRemoved)
        if !removed.isEmpty { all = ArraySlice(all.filter { !isRemoved($0) }) }
        return removed
    }
}

extension SetAsideEntries.Item {
    init(sequence: UInt64, _ row: inout FieldReader) {
        let flags = row.u8()
        self.init(
            sequence: sequence, expiresAt: row.u64(), wasDenied: flags & 1 != 0,
            wasSent: flags & 2 != 0)
    }

    func encode(into row: inout ByteWriter) {
        let flags: UInt8 = (wasDenied ? 1 : 0) | (wasSent ? 2 : 0)
        row.append(flags)
        row.append(bigEndian: expiresAt)
    }
}
