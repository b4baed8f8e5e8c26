import Admin
import Base
import NodeAPI
import Policy

/// Runs a `SessionSearch` in all tenants, in the order of their names. It visits only the nodes and
/// ranges where a tenant has sessions, and a page ends after `DataLimits.searchTime`.
///
/// ```
///   cursor:  tenant | "/" | the text of the cursor within that tenant
/// ```
struct ClusterSessionSearch {
    private(set) var found: [(tenant: TenantName, session: AdminSession)] = []
    private(set) var cursor: PageCursor?
    private(set) var responses = ClusterResponses()

    mutating func run(_ pattern: SessionSearch, _ request: AdminRequest) async throws(Problem) {
        let start = TenantName.split(pattern.start.inner.text)
        guard pattern.start.node == nil, start != nil || pattern.start.inner.isEmpty else {
            throw .cursorInvalid
        }
        let tenants = try await tenants(from: start?.tenant.text ?? "", request.client)
        let login =
            request.inspector.rule.fromUsername
            ? request.query("user").flatMap(TenantName.split) : nil
        let end = Instant.current + DataLimits.searchTime
        var subscriptions = 0
        for (index, (tenant, usage)) in tenants.enumerated() {
            var search = pattern
            search.list.tenant = tenant
            search.usage = usage
            if let login, login.tenant == tenant {
                search.list.search.user = Array(login.user.utf8)
            }
            var position: PageCursor? = try PageCursor(tenant == start?.tenant ? start?.user : nil)
            while let next = position {
                guard index < AdminLimits.pageMax, found.count < pattern.list.limit, .current < end,
                    subscriptions < DataLimits.subscriptionsPerPage
                else {
                    cursor = PageCursor(inner: Array("\(tenant)/\(next.text)".utf8))
                    return
                }
                (search.start, search.list.limit) = (next, pattern.list.limit - found.count)
                let page = try await search.page()
                found += page.sessions.map { (tenant, $0) }
                subscriptions += page.sessions.reduce(0) { $0 + $1.subscriptions.count }
                position = page.cursor
            }
        }
    }

    private mutating func tenants(
        from start: String, _ client: AdminClient
    ) async throws(Problem) -> [(key: TenantName, value: ActiveTenants.Usage)] {
        let active = try await ActiveTenants(from: start, limit: AdminLimits.pageMax + 1, client)
        responses = active.responses
        return active.usage.sorted { $0.key < $1.key }
    }
}
