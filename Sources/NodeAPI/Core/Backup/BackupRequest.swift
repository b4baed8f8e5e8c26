import Base
import KV

/// An admin request that exports the rows of one range for a backup.
///
/// ```
///   open -> notLeader: open again at the leader
///        -> waiting:   open again with the barrier, until a quorum has confirmed the leader
///        -> opened -> read ... -> the last part
/// ```
package enum BackupRequest: Equatable, Sendable, WireMessage {
    /// Opens an export of the range that begins at `start`.
    case open(StoreKind, start: [UInt8], ReadBarrier?)
    case read(export: UInt64, offset: UInt64)
    case close(export: UInt64)
    /// Sent by the export thread to the worker, which responds to the original request with it.
    case completed(BackupResponse)

    private enum Kind: UInt8, WireValue { case open = 1, read, close, completed }

    package func write(to wire: inout Wire) {
        switch self {
        case .open(let store, let start, let barrier):
            wire.put(Kind.open, store, Bytes32(start), barrier)
        case .read(let export, let offset): wire.put(Kind.read, export, offset)
        case .close(let export): wire.put(Kind.close, export)
        case .completed(let response): wire.put(Kind.completed, response)
        }
    }

    package static func read(from wire: inout Wire) -> Self {
        switch wire.read() as Kind {
        case .open: .open(wire.read(), start: wire.bytes32(), wire.read())
        case .read: .read(export: wire.read(), offset: wire.read())
        case .close: .close(export: wire.read())
        case .completed: .completed(wire.read())
        }
    }
}
