import Base

/// The result of a batch of `StoredChange`. Unless it is `applied`, nothing has changed.
///
/// ```
///   1 | revision u64 | count u16 | existed u8 each
///   2 | index u16 | revision u64 (0 for none)
///   3 | index u16
/// ```
package enum StoredOutcome: Equatable, Sendable {
    /// Every record that the batch put now has `revision`. `existed` says for each change whether
    /// its record existed before.
    case applied(revision: UInt64, existed: [Bool])
    /// The condition of the change at `index` does not hold. `revision` is that of its record, or
    /// nil if there is no record.
    case conflict(index: Int, revision: UInt64?)
    /// The change at `index` would exceed `StoredLimits.countMax` or `StoredLimits.bytesMax`.
    case full(index: Int)

    package func encode(into writer: inout ByteWriter) {
        switch self {
        case .applied(let revision, let existed):
            writer.append(1)
            writer.append(bigEndian: revision)
            writer.append(lengthPrefixed16: existed.map { $0 ? 1 : 0 })
        case .conflict(let index, let revision):
            writer.append(2)
            writer.append(bigEndian: UInt16(clamping: index))
            writer.append(bigEndian: revision ?? 0)
        case .full(let index):
            writer.append(3)
            writer.append(bigEndian: UInt16(clamping: index))
        }
    }

    package init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        switch try reader.readUInt8(bytes) {
        case 1:
            let revision = try reader.readUInt64(bytes)
            let flags = bytes.array(try reader.takeLengthPrefixed16(bytes))
            self = .applied(revision: revision, existed: flags.map { $0 != 0 })
        case 2:
            let index = Int(try reader.readUInt16(bytes))
            let revision = try reader.readUInt64(bytes)
            self = .conflict(index: index, revision: revision == 0 ? nil : revision)
        case 3: self = .full(index: Int(try reader.readUInt16(bytes)))
        default: throw ByteShortage()
        }
    }
}
