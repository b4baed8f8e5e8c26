import Base

/// The per-address connection counts and rates of one listener, shared by all loops.
///
/// The kernel spreads one address's connections unevenly over the loops, so a per-loop share of the
/// limit would reject too early or too late. One table therefore counts for all loops. It is
/// sharded by address, with one lock per shard. The lock is taken once when a connection opens and
/// once when it closes, never for a packet.
package final class SharedAddressTable: Sendable {
    private final class Part {
        var table: AddressTable
        init(seed: UInt64) { table = AddressTable(seed: seed) }
    }

    private static let partCount = 16
    private let parts: [Guarded<Part>]

    package init(seed: UInt64) {
        parts = (0..<Self.partCount).map { Guarded(Part(seed: seed &+ UInt64($0))) }
    }

    /// See `AddressTable.connect`.
    package func connect(
        _ peer: IPAddress, _ limits: AddressLimits, now: Instant
    ) -> AddressTable.Verdict {
        part(of: peer).withLock { $0.table.connect(peer, limits, now: now) }
    }

    /// See `AddressTable.disconnect`.
    package func disconnect(_ peer: IPAddress) {
        part(of: peer).withLock { $0.table.disconnect(peer) }
    }

    package func connections(of peer: IPAddress) -> Int {
        part(of: peer).withLock { $0.table.connections(of: peer) }
    }

    /// Returns the shard of an address. All addresses of an IPv6 /64 map to the same shard. The key
    /// is mixed by multiplication, because the low bits of addresses repeat. An attacker who
    /// chooses addresses can cause only contention on one lock.
    private func part(of peer: IPAddress) -> Guarded<Part> {
        let key = peer.isV4 ? peer.low : peer.high
        let mixed = (key &* 0x9E37_79B9_7F4A_7C15) >> 60
        return parts[Int(mixed)]
    }
}
