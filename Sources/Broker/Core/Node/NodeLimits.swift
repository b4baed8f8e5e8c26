import Base
import Policy

/// What the whole node admits, as the configuration says now; 0 is no limit where one may be off.
package struct NodeLimits: Equatable, Sendable {
    /// Clients: connections behind a CONNECT that was let in.
    package var connections = 0
    /// Connections that may have a descriptor, clients or not yet.
    package var descriptors = Int.max
    /// New connections per second.
    package var connectRate = 0
    /// Bytes of the process; 0 only where the machine does not say what it has.
    package var memory = 0
    /// Share of `memory`, in per cent, from which clients feel it.
    package var memoryHighPercent = 80
    /// Length of a turn from which the loop is late. Longer here than in the configuration: who
    /// does not ask for it is not to be refused on a machine that stands still for a second.
    package var loopLag = Duration.seconds(60)
    /// Bytes of the largest CONNECT.
    package var bytesBeforeConnect = 131_072
    /// Free bytes on the disk that stored messages must leave.
    package var diskReserve = 0
    /// Budget in bytes for the messages queued for persistent sessions and shared groups; nil if
    /// the node derives it from its disk or memory.
    package var queuedBytesMax: Int?
    /// Clients of the node told to leave per second when it stops.
    package var disconnectRate = 5_000

    package init() {}

    /// `memory`: what there is, for when the configuration leaves it to the node.
    /// `descriptorLimit`: files and sockets that the process may have open.
    package init(
        _ configuration: Configuration, memory available: Int?, descriptorLimit: UInt64
    ) {
        let limits = configuration.limits
        connections = limits.connections
        descriptors = Self.descriptors(of: descriptorLimit)
        connectRate = limits.connectRate
        memory = limits.memory == 0 ? available ?? 0 : limits.memory
        memoryHighPercent = limits.memoryHighPercent
        loopLag = limits.loopLag
        bytesBeforeConnect = limits.bytesBeforeConnect
        diskReserve = limits.diskReserve
        queuedBytesMax = limits.queuedBytes
        disconnectRate = configuration.shutdown.disconnectRate
    }

    /// Connections of the node from which new ones are closed right after accept: what has not
    /// sent its CONNECT yet may exceed the limit by an eighth.
    package var acceptedMax: Int {
        min(descriptors, connections == 0 ? .max : connections + connections / 8 + 64)
    }

    /// Descriptors that clients leave to the store, its log, links and HTTP: a node that cannot
    /// open the next file of its log ends.
    package static let descriptorReserve = 1_024

    /// What a limit of the process leaves for clients: at least half of it.
    package static func descriptors(of limit: UInt64) -> Int {
        let limit = Int(clamping: limit)
        return limit - min(descriptorReserve, limit / 2)
    }

    /// In bursts of a tenth of a second, so that clients do not come back in one wave.
    var drainRate: TokenRate {
        TokenRate(perSecond: disconnectRate, burst: disconnectRate / 10)
    }
}
