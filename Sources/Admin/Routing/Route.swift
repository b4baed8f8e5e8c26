import Policy

/// One operation of the HTTP API, and who may call it.
///
/// Before the handler runs, the server checks the key, its role and the scope. After a handler that
/// may change something has run, the server writes the audit event.
package struct Route: Sendable {
    /// When an operator needs a route although the node has not reached its cluster.
    package enum EarlyUse: Sendable {
        /// On a member that has restarted without a quorum.
        case repair
        /// Also on a node that waits to join.
        case bootstrap
    }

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

    /// Serves a request that has passed the checks of the server.
    package typealias Handler = @Sendable (AdminRequest) async throws(Problem) -> APIResponse

    package let method: String
    /// The path template, with `{name}` for each parameter.
    package let path: String
    /// The lowest role that may call the route, apart from `limitedRoles`.
    package let role: APIRole
    package let scope: Scope
    /// True if the route needs no API key. Such routes reveal only whether the node is serving.
    package private(set) var isOpen = false
    private(set) var isAudited: Bool
    private(set) var earlyUse: EarlyUse?
    /// The names of the query parameters, or nil if the route ignores its query.
    package private(set) var query: [String]?
    /// The types of the bodies of the request and the response, for the OpenAPI document.
    package private(set) var input, output: Any.Type?
    private let handler: Handler

    /// A route that is not in the OpenAPI document.
    package init(
        _ method: String, _ path: String, role: APIRole, scope: Scope, _ handle: @escaping Handler
    ) {
        self.method = method
        self.path = path
        self.role = role
        self.scope = scope
        handler = handle
        isAudited = method != "GET"
        if method == "GET", role == .viewer, scope != .tenant { earlyUse = .repair }
    }

    /// `line` has the method, the path and the names of the query parameters, as in
    /// `GET /api/v1/keys/{name}?tenant&limit`.
    package init<Reply>(
        _ line: String, _ role: APIRole, _ scope: Scope,
        _ handle: @escaping @Sendable (AdminRequest) async throws(Problem) -> Output<Reply>
    ) {
        let words = line.split { " ?&".contains($0) }.map(String.init)
        self.init(words[0], words[1], role: role, scope: scope) { request throws(Problem) in
            try await handle(request).response
        }
        query = Array(words[2...])
        output = Reply.self
    }

    /// A route whose request has a body.
    package init<Body, Reply>(
        _ line: String, _ role: APIRole, _ scope: Scope,
        _ handle:
            @escaping @Sendable (AdminRequest, Input<Body>) async throws(Problem) -> Output<Reply>
    ) {
        self.init(line, role, scope) {
            (request: AdminRequest) async throws(Problem) -> Output<Reply> in
            try await handle(request, Input(request: request))
        }
        input = Body.self
    }

    /// Rejects unknown query parameters first, because they are most likely typos.
    func handle(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        for (name, _) in request.target.query where query?.contains(name) == false {
            throw .badRequest("queryInvalid", "unknown query parameter '\(name)'")
        }
        return try await handler(request)
    }

    /// This route for probes and scrapers, which may add parameters of their own.
    package var ignoringQuery: Route {
        var route = self
        route.query = nil
        return route
    }

    /// This route as a query that needs a body. It has no audit event.
    package var changingNothing: Route {
        var route = self
        route.isAudited = false
        return route
    }

    /// This route for a caller without a key, while the node cannot know whether its cluster
    /// requires one. Every route that shows the state of the cluster to a viewer serves a repair.
    package func neededEarly(for use: EarlyUse) -> Route {
        var route = self
        route.earlyUse = use
        return route
    }

    /// This route without the need for an API key.
    package var open: Route {
        var route = ignoringQuery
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
    package var limitedRoles: [APIRole] {
        if path == "/api/v1/whoami" || path == "/api/v1/openapi.json" {
            return [.metrics, .publisher]
        }
        if path == RequestEndpoint.path { return [.publisher] }
        return isMetrics ? [.metrics] : isPublish && method != "GET" ? [.publisher] : []
    }

    /// The segments of the path template, with nil for each parameter.
    var pattern: [String?] {
        path.split(separator: "/").map { $0.hasPrefix("{") ? nil : String($0) }
    }
}
