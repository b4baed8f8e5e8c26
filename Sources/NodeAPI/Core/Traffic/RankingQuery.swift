import Base
import Policy

/// Asks a worker for the connections with the most traffic, in one part of its session table.
///
/// ```
///   optional tenant | counter u8 | limit u64 | minimum u64 | cell u32
/// ```
package struct RankingQuery: Equatable, Sendable, WireRecord {
    /// Nil for all tenants.
    package private(set) var tenant: TenantName?
    package private(set) var counter: Traffic.Counter
    package private(set) var limit: Int
    /// Connections with a lower count are left out.
    package var minimum: UInt64 = 0
    /// Where the part begins. It has up to `NodeRequestLimits.scanMax` cells.
    package var cell: UInt32 = 0

    package init(tenant: TenantName?, counter: Traffic.Counter, limit: Int) {
        self.tenant = tenant
        self.counter = counter
        self.limit = min(limit, NodeRequestLimits.pageMax)
    }

    package static var blank: Self { Self(tenant: nil, counter: .messagesIn, limit: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&tenant)
        wire.field(&counter)
        wire.pageSize(&limit)
        wire.field(&minimum)
        wire.field(&cell)
    }
}
