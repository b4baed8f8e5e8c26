import Base

/// What a worker needs to queue messages for a sink for all tenants. It repeats a part of the
/// sink's definition, which workers cannot read. Stored from
/// `ClusterVersion.hasSinksForAllTenants`.
///
/// ```
///   count u16, filter bytes16 ... | queue bytes u64 | drops oldest u8
/// ```
package struct AllTenantsRoutes: Equatable, Sendable, WireRecord {
    package private(set) var filters: [[UInt8]]
    /// The limit of each tenant's queue. With 0, only the tenant's share of the disk applies.
    package private(set) var queueBytes: UInt64
    /// Whether a full queue drops its oldest messages, instead of holding its publishers.
    package private(set) var dropsOldest: Bool

    package init(filters: [[UInt8]], queueBytes: UInt64, dropsOldest: Bool) {
        self.filters = filters
        self.queueBytes = queueBytes
        self.dropsOldest = dropsOldest
    }

    package static var blank: Self { Self(filters: [], queueBytes: 0, dropsOldest: false) }

    package mutating func code(_ wire: inout Wire) {
        wire.list(&filters, .u16, blank: []) { wire, filter in wire.bytes16(&filter) }
        wire.field(&queueBytes)
        wire.field(&dropsOldest)
    }
}
