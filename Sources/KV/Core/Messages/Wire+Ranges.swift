import Base
import Raft

/// The encodings that the control messages of ranges have in common.
extension Wire {
    /// count u16, node u64 each.
    mutating func nodes(_ nodes: inout [NodeID]) {
        list(&nodes, .u16, atMost: RangeLimits.replicasMax)
    }

    /// start bytes32, and end bytes32 if an earlier field says that there is one.
    mutating func keys(_ bounds: inout KeyBounds, hasEnd: Bool) {
        bytes32(&bounds.start)
        var end = bounds.end ?? []
        if hasEnd { bytes32(&end) }
        bounds.end = hasEnd ? end : nil
    }

    mutating func signed(_ number: inout Int64) {
        var bits = UInt64(bitPattern: number)
        field(&bits)
        number = Int64(bitPattern: bits)
    }
}

extension ReplicaID: WireID {}

extension LogPosition: WireValue {
    package static func read(from wire: inout Wire) -> Self {
        wire.read(or: .zero, Self.init(_:reader:))
    }

    package func write(to wire: inout Wire) { wire.write(encode) }
}
