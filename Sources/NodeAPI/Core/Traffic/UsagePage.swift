import Base
import Policy

/// The traffic that one worker, or one node, has counted for some tenants.
///
/// ```
///   started at u64 | deletion revision u64 | list of (tenant | renewed at u64 | traffic)
/// ```
package struct UsagePage: Equatable, Sendable, WireRecord {
    /// The traffic of one tenant.
    package struct Row: Equatable, Sendable, WireRecord {
        package private(set) var tenant: TenantName
        /// When a purge last reset the counters, in milliseconds since 1970; 0 for never.
        package fileprivate(set) var renewedAt: UInt64
        package fileprivate(set) var traffic: Traffic

        package init(tenant: TenantName, renewedAt: UInt64, traffic: Traffic) {
            self.tenant = tenant
            self.renewedAt = renewedAt
            self.traffic = traffic
        }

        package static var blank: Self { Self(tenant: .standard, renewedAt: 0, traffic: Traffic()) }

        package mutating func code(_ wire: inout Wire) {
            wire.field(&tenant)
            wire.field(&renewedAt)
            wire.field(&traffic)
        }
    }

    /// Milliseconds since 1970.
    private var startedAt: UInt64
    /// The revision of the last change that has added or removed a purge or a deleted tenant.
    private var deletionRevision: UInt64
    /// Sorted by tenant.
    package private(set) var rows: [Row]

    package init(startedAt: UInt64, deletionRevision: UInt64, rows: [Row]) {
        self.startedAt = startedAt
        self.deletionRevision = deletionRevision
        self.rows = rows
    }

    /// Sums the pages of all workers of a node. Returns nil if a purge began or ended between their
    /// responses, because the sum could then mix a tenant with its successor.
    package init?(merging pages: [UsagePage]) {
        guard let revision = pages.first?.deletionRevision,
            pages.allSatisfy({ $0.deletionRevision == revision })
        else { return nil }
        let merged = Dictionary(pages.flatMap(\.rows).map { ($0.tenant, $0) }) { first, second in
            var sum = first
            sum.renewedAt = max(first.renewedAt, second.renewedAt)
            sum.traffic.add(second.traffic)
            return sum
        }
        self.init(
            startedAt: pages.reduce(0) { max($0, $1.startedAt) }, deletionRevision: revision,
            rows: merged.values.sorted { $0.tenant < $1.tenant })
    }

    /// When the counters of a row were 0. While this stays the same, they never fall.
    package func since(_ row: Row) -> UInt64 { row.renewedAt == 0 ? startedAt : row.renewedAt }

    package static var blank: Self { Self(startedAt: 0, deletionRevision: 0, rows: []) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&startedAt)
        wire.field(&deletionRevision)
        wire.field(&rows)
    }
}
