import Policy

/// One operation of the HTTP API, and who may call it.
///
/// Before the handler runs, the server checks the key, its role and the scope. After a handler that
/// may change something has run, the server writes the audit event.
package struct Route: Sendable {
    /// What a route reads or changes.
    package enum Scope: String, Sendable {
        /// The data of one tenant. The handler must obtain it from `AdminRequest.tenant`, which
        /// refuses the key of another tenant.
        case tenant
        /// The node, the cluster or all tenants. A key that is limited to a tenant is refused.
        case cluster
        /// Nothing that belongs to a tenant or the cluster.
        case anyKey
    }

    typealias Handler = @Sendable (AdminRequest) async throws(Problem) -> APIResponse

    package let method: String
    /// The path template, with `{name}` for each parameter.
    package let path: String
    /// The lowest role that may call the route, apart from `limitedRoles`.
    package let role: APIRole
    package let scope: Scope
    /// True if the route needs no API key. Such routes reveal only whether the node is serving.
    package private(set) var isOpen = false
    private(set) var isAudited: Bool
    let handle: Handler

    init(_ method: String, _ path: String, role: APIRole, scope: Scope, _ handle: @escaping Handler)
    {
        self.method = method
        self.path = path
        self.role = role
        self.scope = scope
        self.handle = handle
        isAudited = method != "GET"
    }

    /// This route as a query that needs a body. It has no audit event.
    var changingNothing: Route {
        var route = self
        route.isAudited = false
        return route
    }

    /// A GET route that needs no API key.
    static func open(_ path: String, _ handle: @escaping Handler) -> Route {
        var route = Route("GET", path, role: .viewer, scope: .anyKey, handle)
        route.isOpen = true
        return route
    }

    /// True for the routes that publish messages, which programs may call at a high rate.
    var isPublish: Bool {
        path.hasPrefix("/api/v1/publish") || path.hasPrefix("/api/v1/messages/")
            || method == "POST" && (path == "/pub" || path == "/retain")
    }

    var isMetrics: Bool { path == "/metrics" || path == "/api/v1/cluster/metrics" }

    /// The roles that may call the route although they do not include `role`.
    var limitedRoles: [APIRole] {
        if path == "/api/v1/whoami" || path == "/api/v1/openapi.json" {
            return [.metrics, .publisher]
        }
        return isMetrics ? [.metrics] : isPublish && method != "GET" ? [.publisher] : []
    }

    /// The segments of the path template, with nil for each parameter.
    var pattern: [String?] {
        path.split(separator: "/").map { $0.hasPrefix("{") ? nil : String($0) }
    }
}
