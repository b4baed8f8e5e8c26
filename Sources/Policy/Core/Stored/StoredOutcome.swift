import Base

/// The result of a batch of `StoredChange`. Unless it is `applied`, nothing has changed.
///
/// ```
///   1 | revision u64 | count u16 | existed u8 each
///   2 | index u16 | revision u64 (0 for none)
///   3 | index u16
/// ```
package enum StoredOutcome: Equatable, Sendable, WireMessage {
    /// Every record that the batch put now has `revision`. `existed` says for each change whether
    /// its record existed before.
    case applied(revision: UInt64, existed: [Bool])
    /// The condition of the change at `index` does not hold. `revision` is that of its record, or
    /// nil if there is no record.
    case conflict(index: Int, revision: UInt64?)
    /// The change at `index` would exceed `StoredLimits.countMax` or `StoredLimits.bytesMax`.
    case full(index: Int)

    private enum Kind: UInt8, WireValue { case applied = 1, conflict, full }

    package func write(to wire: inout Wire) {
        switch self {
        case .applied(let revision, let existed):
            wire.put(Kind.applied, revision, Bytes16(existed.map { $0 ? 1 : 0 }))
        case .conflict(let index, let revision):
            wire.put(Kind.conflict, UInt16(clamping: index), revision ?? UInt64(0))
        case .full(let index): wire.put(Kind.full, UInt16(clamping: index))
        }
    }

    package static func read(from wire: inout Wire) -> Self {
        switch wire.read() as Kind {
        case .applied:
            return .applied(revision: wire.read(), existed: wire.bytes16().map { $0 != 0 })
        case .conflict:
            let (index, revision): (UInt16, UInt64) = (wire.read(), wire.read())
            return .conflict(index: Int(index), revision: revision == 0 ? nil : revision)
        case .full: return .full(index: Int(wire.read() as UInt16))
        }
    }
}
