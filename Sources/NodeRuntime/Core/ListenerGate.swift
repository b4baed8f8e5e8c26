import Base
import NodeSetup
import Policy

/// The connection limits of one listener. 0 means no limit.
package struct ListenerLimits: Equatable, Sendable {
    package var connections = 0
    /// New connections per second. Above this rate the listener pauses accepting.
    package var connectRate = 0
    package var connectionsPerAddress = 0
    package var connectRatePerAddress = 0

    package init() {}

    package init(_ listener: ListenerConfiguration) {
        connections = listener.connections
        connectRate = listener.connectRate
        connectionsPerAddress = listener.connectionsPerAddress
        connectRatePerAddress = listener.connectRatePerAddress
    }
}

/// Enforces one listener's connection limits. Shared by all loops.
///
/// A connection counts from the moment its address is known until its descriptor is closed. The
/// address table exists only if a per-address limit is set.
package final class ListenerGate: Sendable {
    /// The admission decision for a new connection.
    package enum Verdict: Sendable {
        case admitted
        /// The connection is counted, but must be rejected when it sends CONNECT.
        case tooFast
        /// The connection is not counted and is closed immediately.
        case listenerFull
        case addressFull
    }

    private let limits: ListenerLimits
    private let count = AtomicCells(count: 1)
    private let connects = SharedBucket()
    private let addresses: SharedAddressTable?

    package init(_ limits: ListenerLimits, seed: UInt64) {
        self.limits = limits
        let counts = limits.connectionsPerAddress > 0 || limits.connectRatePerAddress > 0
        addresses = counts ? SharedAddressTable(seed: seed) : nil
    }

    /// Whether the caller must pass the connection's peer address to `leave`.
    package var countsAddresses: Bool { addresses != nil }
    package var connections: Int { Int(count.load(0)) }

    /// Decides whether to admit a new connection. `peer` is nil for Unix socket clients.
    package func enter(_ peer: IPAddress?, now: Instant) -> Verdict {
        let before = count.add(0, 1)
        if limits.connections > 0, before >= UInt64(limits.connections) {
            count.subtract(0, 1)
            return .listenerFull
        }
        guard let addresses, let peer else { return .admitted }
        let limits = AddressLimits(
            connectionsMax: limits.connectionsPerAddress,
            connectRate: TokenRate(perSecond: limits.connectRatePerAddress))
        switch addresses.connect(peer, limits, now: now) {
        case .accepted: return .admitted
        case .tooFast: return .tooFast
        case .tooManyConnections:
            count.subtract(0, 1)
            return .addressFull
        }
    }

    package func leave(_ peer: IPAddress?) {
        count.subtract(0, 1)
        if let addresses, let peer { addresses.disconnect(peer) }
    }

    /// Counts a new connection against the connect rate. Returns how long to pause accepting.
    package func pauseAfterConnect(now: Instant) -> Duration {
        connects.force(1, TokenRate(perSecond: limits.connectRate), now: now)
    }
}
