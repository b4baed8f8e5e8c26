import Base
import KV

/// A change of one range that an operator requests. Only the worker that leads the range makes it.
///
/// ```
///   split:     1 u8 | key: optional bytes32 | boundary version: optional u64
///   transfer:  2 u8 | node u64
/// ```
package enum AdminRangeChange: Equatable, Sendable {
    /// Splits at the first valid key at or after `near`, or in the middle of the data if it is nil.
    /// With a boundary version, the split is refused if the range has been split since.
    case split(near: [UInt8]?, boundaryVersion: UInt64?)
    /// Makes a voter the leader.
    case transfer(to: NodeID)

    private enum Kind: UInt8 {
        case split = 1, transfer
    }

    func encode(into writer: inout ByteWriter) {
        switch self {
        case .split(let key, let version):
            writer.append(Kind.split.rawValue)
            writer.append(optional: key) { $0.append(bytes32: $1) }
            writer.append(optional: version) { $0.append(bigEndian: $1) }
        case .transfer(let node):
            writer.append(Kind.transfer.rawValue)
            writer.append(bigEndian: node.rawValue)
        }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        switch Kind(rawValue: try reader.readUInt8(bytes)) {
        case .split:
            self = .split(
                near: try reader.flag(bytes) ? try reader.bytes32(bytes) : nil,
                boundaryVersion: try reader.flag(bytes) ? try reader.readUInt64(bytes) : nil)
        case .transfer: self = .transfer(to: NodeID(try reader.readUInt64(bytes)))
        case nil: throw ByteShortage()
        }
    }
}
