import Base
import KV

/// An admin request that exports the rows of one range for a backup.
///
/// ```
///   open -> notLeader: open again at the leader
///        -> waiting:   open again with the barrier, until a quorum has confirmed the leader and a
///                      checkpoint has stored everything that it had applied by then
///        -> opened -> read ... -> the last part
/// ```
package enum BackupRequest: Equatable, Sendable {
    /// Opens an export of the range that begins at `start`.
    case open(StoreKind, start: [UInt8], ReadBarrier?)
    case read(export: UInt64, offset: UInt64)
    case close(export: UInt64)
    /// Sent by the export thread to the worker, which responds to the original request with it.
    case completed(BackupResponse)

    private enum Kind: UInt8 { case open = 1, read, close, completed }

    func encode(into writer: inout ByteWriter) {
        switch self {
        case .open(let store, let start, let barrier):
            writer.append([Kind.open.rawValue, store.rawValue])
            writer.append(bytes32: start)
            writer.append(optional: barrier) { $1.encode(into: &$0) }
        case .read(let export, let offset):
            writer.append(Kind.read.rawValue)
            writer.append(bigEndian: export)
            writer.append(bigEndian: offset)
        case .close(let export):
            writer.append(Kind.close.rawValue)
            writer.append(bigEndian: export)
        case .completed(let response):
            writer.append(Kind.completed.rawValue)
            response.encode(into: &writer)
        }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        let kind: Kind = try reader.code(bytes)
        switch kind {
        case .open:
            self = .open(
                try reader.store(bytes), start: try reader.bytes32(bytes),
                try reader.flag(bytes) ? try ReadBarrier(bytes, &reader) : nil)
        case .read:
            self = .read(
                export: try reader.readUInt64(bytes), offset: try reader.readUInt64(bytes))
        case .close: self = .close(export: try reader.readUInt64(bytes))
        case .completed: self = .completed(try BackupResponse(bytes, &reader))
        }
    }
}
