import Base
import Policy

/// What a tenant has on one node: in its connections, and in the replicas that the node holds.
package struct TenantUsage: Equatable, Sendable, WireRecord {
    package private(set) var tenant: TenantName
    package private(set) var connections: Int
    package private(set) var hasPersistentSessions: Bool

    /// The first `limit` tenants, from the name `start` on, that have a connection, a persistent
    /// session or a retained message. The time is linear in the number of accounts.
    package static func list(_ accounts: TenantAccountTable, from start: String, limit: Int)
        -> [Self]
    {
        var first = FirstTenants<Self>(from: start, limit: limit)
        for (tenant, account) in accounts.all where first.mayInclude(tenant) {
            let usage = Self(
                tenant: tenant, connections: account.used(.totalConnections),
                hasPersistentSessions: account.used(.totalPersistentSessions) > 0)
            guard
                usage.connections > 0 || usage.hasPersistentSessions
                    || account.used(.totalRetainTopics) > 0
            else { continue }
            first.add(tenant, usage)
        }
        return first.sorted.map(\.value)
    }

    package static var blank: Self {
        Self(tenant: .standard, connections: 0, hasPersistentSessions: false)
    }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&tenant)
        wire.field(&connections)
        wire.field(&hasPersistentSessions)
    }
}
