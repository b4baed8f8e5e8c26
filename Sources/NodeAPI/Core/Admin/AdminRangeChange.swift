import Base
import KV

/// A change of one range that an operator requests. Only the worker that leads the range makes it.
///
/// ```
///   split:     1 u8 | key: optional bytes32 | boundary version: optional u64
///   transfer:  2 u8 | node u64
/// ```
package enum AdminRangeChange: Equatable, Sendable, WireMessage {
    /// Splits at the first valid key at or after `near`, or in the middle of the data if it is nil.
    /// With a boundary version, the split is refused if the range has been split since.
    case split(near: [UInt8]?, boundaryVersion: UInt64?)
    /// Makes a voter the leader.
    case transfer(to: NodeID)

    private enum Kind: UInt8, WireValue {
        case split = 1
        case transfer = 2
    }

    package func write(to wire: inout Wire) {
        switch self {
        case .split(let key, let version): wire.put(Kind.split, key.map { Bytes32($0) }, version)
        case .transfer(let node): wire.put(Kind.transfer, node)
        }
    }

    package static func read(from wire: inout Wire) -> Self {
        switch wire.read() as Kind {
        case .split: .split(near: wire.read() ? wire.bytes32() : nil, boundaryVersion: wire.read())
        case .transfer: .transfer(to: wire.read())
        }
    }
}
