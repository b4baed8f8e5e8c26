import Policy

/// Selects the first `limit` tenants from the name `start` on, among tenants in any order.
///
/// It holds about twice that many, so the time is nearly linear in the number of tenants.
package struct FirstTenants<Value> {
    private let start: String
    private let limit: Int
    private var found: [(name: TenantName, value: Value)] = []
    /// No later name can be among the first.
    private var end: TenantName?

    package init(from start: String, limit: Int) {
        self.start = start
        self.limit = max(limit, 0)
    }

    package func mayInclude(_ name: TenantName) -> Bool {
        name.text >= start && name <= end ?? name
    }

    /// Call it only if `mayInclude` is true.
    package mutating func add(_ name: TenantName, _ value: Value) {
        found.append((name, value))
        guard found.count / 2 > limit else { return }
        found = sorted
        end = found.last?.name
    }

    package var sorted: [(name: TenantName, value: Value)] {
        Array(found.sorted { $0.name < $1.name }.prefix(limit))
    }
}
