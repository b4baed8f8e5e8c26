import Base
import Policy

/// The node-wide limits from the current configuration. For limits that can be disabled, 0 means no
/// limit.
package struct NodeLimits: Equatable, Sendable {
    /// The maximum number of clients, that is, connections whose CONNECT was accepted.
    package var connections = 0
    /// The number of descriptors available for connections, including those that are not clients
    /// yet.
    package var descriptors = Int.max
    /// New connections per second.
    package var connectRate = 0
    /// The process's memory limit in bytes. It is 0 only if the host does not report its memory
    /// size.
    package var memory = 0
    /// The percentage of `memory` from which memory pressure affects clients.
    package var memoryHighPercent = 80
    /// The turn duration from which a loop counts as late. This default is longer than the
    /// configuration's, so that a caller that has not set the limit sees no rejections when the
    /// host stalls for a second.
    package var loopLag = Duration.seconds(60)
    /// The maximum size of a CONNECT packet in bytes.
    package var bytesBeforeConnect = 131_072
    /// The disk space in bytes that stored messages must leave free.
    package var diskReserve = 0
    /// On a front node, the reserve that it assumes for the disks of the other nodes.
    package var remoteDiskReserve: Int?
    /// Budget in bytes for the messages queued for persistent sessions and shared groups; nil if
    /// the node derives it from its disk or memory.
    package var queuedBytesMax: Int?
    /// What all streams may reserve, or 0 to derive it from the disk.
    package var streamBytesMax = 0
    /// The number of clients disconnected per second when the node stops.
    package var disconnectRate = NodeDefaults.disconnectRate
    /// How far above the mean number of clients the node redirects new ones; 0 for never.
    package var redirectAbovePercent = 0

    package init() {}

    /// The connection count from which new connections are closed right after accept. Connections
    /// that have not sent CONNECT yet may exceed the client limit by an eighth.
    package var acceptedMax: Int {
        min(descriptors, connections == 0 ? .max : connections + connections / 8 + 64)
    }

    /// The most memory for each of the store's caches, which belong to no tenant: the changes since
    /// the last checkpoint, RocksDB's blocks, and retained messages.
    package var cacheBytesMax: Int { memory == 0 ? .max : max(memory / 24, 4 << 20) }

    /// The disconnect rate, with a burst of a tenth of a second so that clients do not all
    /// reconnect at once.
    var drainRate: TokenRate {
        TokenRate(perSecond: disconnectRate, burst: disconnectRate / 10)
    }
}
