import Base

/// The state that few sessions need for their mount point. Owned by a `SessionExtras`, which frees
/// it when it is empty, and equal on all replicas.
final class SessionMount {
    /// The session's prefix if its login is too long for `SessionBytes`; otherwise empty.
    var longPrefix: [UInt8] = []
    /// The entries before this sequence were queued under an earlier prefix. 0 if none are left.
    var movedAt: UInt64 = 0
    var setAside = SetAsideEntries()
    /// Every entry before this sequence is set aside. It shortens a search, and is not replicated.
    var searchStart: UInt64 = 0

    var hasRow: Bool { !longPrefix.isEmpty || movedAt != 0 }
    var isEmpty: Bool { !hasRow && setAside.runs.isEmpty }

    func load(_ row: inout FieldReader) {
        longPrefix = row.bytes16()
        movedAt = row.u64()
    }

    func encode(into row: inout ByteWriter) {
        row.append(lengthPrefixed16: longPrefix)
        row.append(bigEndian: movedAt)
    }
}
