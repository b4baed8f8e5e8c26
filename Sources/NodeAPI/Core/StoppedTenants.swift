import Base
import Policy

/// The tenants whose stored state has used up their share of one node's memory. Nodes gossip it, so
/// that the node of such a tenant's client refuses more.
package struct StoppedTenants: Equatable, Sendable {
    /// This many fit into one entry of gossip. Beyond that, all tenants are stopped.
    private static var countMax: Int { 48 }
    private static var everyTenant: UInt32 { 0 }

    /// By the hash of the name.
    private var stops: [UInt32: TenantAccount.Stops] = [:]

    package init() {}

    package var isEmpty: Bool { stops.isEmpty }

    private static func key(_ tenant: TenantName) -> UInt32 {
        max(Checksum.crc32c(Array(tenant.text.utf8)), everyTenant + 1)
    }

    package subscript(tenant: TenantName) -> TenantAccount.Stops {
        stops[Self.key(tenant), default: []].union(stops[Self.everyTenant] ?? [])
    }

    package mutating func add(_ stop: TenantAccount.Stops, for tenant: TenantName) {
        if stops.count < Self.countMax { stops[Self.key(tenant)] = stop } else { stopAll() }
    }

    package mutating func stopAll() { stops[Self.everyTenant] = .storedState }

    package mutating func formUnion(_ other: StoppedTenants) {
        stops.merge(other.stops) { $0.union($1) }
    }

    /// Hexadecimal words: each is a hash, followed by one digit for what is stopped.
    package var text: String {
        stops.map { String(UInt64($0) << 4 | UInt64($1.rawValue), radix: 16) }.sorted().joined(
            separator: " ")
    }

    package init(text: String) {
        for word in text.split(separator: " ").compactMap({ UInt64($0, radix: 16) }) {
            stops[UInt32(truncatingIfNeeded: word >> 4)] = .init(rawValue: UInt8(word & 15))
        }
    }
}
