import Base

/// What a connection must know if its session moves, or has moved, to another mount point. Part of
/// an `AttachResult`, from `ClusterVersion.movesMountPoints` on.
package struct MoveResult: Equatable, Sendable, WireRecord {
    /// Bounds `formerGroups`, which take their room from the result's page of subscriptions.
    static var groupBytesMax: Int { 16 << 10 }
    /// Bounds `contestedPacketIDs` likewise.
    static var packetIDsMax: Int { 4_096 }

    /// CONNACK must wait until `SessionSummary.isMoving` is false.
    package var awaitsRoutes = false
    /// The inbox IDs of the ordered groups that the session has left, and whose messages may still
    /// be in its queue.
    package var formerGroups: [[UInt8]] = []
    /// The connection must release these with PUBREL before it sends a message.
    package var contestedPacketIDs: [UInt16] = []

    /// At least the encoded size of the lists.
    var byteCount: Int {
        let size = MemoryLayout<UInt16>.size
        return formerGroups.reduce(contestedPacketIDs.count * size) { $0 + $1.count + size }
    }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        let flags = wire.flags(atMost: 3)
        wire.flag(&awaitsRoutes, flags[1])
        wire.list(&formerGroups, .u16, blank: []) { $0.bytes16(&$1) }
        if wire.has(flags[2], if: !contestedPacketIDs.isEmpty) {
            wire.list(&contestedPacketIDs, .u16)
        }
    }
}
