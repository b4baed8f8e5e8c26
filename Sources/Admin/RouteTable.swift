import HTTPTypes

/// One operation of the HTTP API.
package struct Route: Sendable {
    package let method: String
    /// The path template, with `{name}` for each parameter.
    package let path: String
    /// True if the route needs no API key. Such routes reveal only whether the node is serving.
    let isOpen: Bool
    let handle: @Sendable (AdminRequest) async throws(Problem) -> APIResponse

    init(
        _ method: String, _ path: String, isOpen: Bool = false,
        _ handle: @escaping @Sendable (AdminRequest) async throws(Problem) -> APIResponse
    ) {
        self.method = method
        self.path = path
        self.isOpen = isOpen
        self.handle = handle
    }

    /// Returns the values of the path parameters, or nil if the path does not match this route.
    func parameters(of segments: [String]) -> [String]? {
        let pattern = path.split(separator: "/")
        guard pattern.count == segments.count else { return nil }
        var found: [String] = []
        for (part, segment) in zip(pattern, segments) {
            if part.hasPrefix("{") {
                guard !segment.isEmpty else { return nil }
                found.append(segment)
            } else if part != segment {
                return nil
            }
        }
        return found
    }
}

/// All routes of the HTTP API. A test checks that `Resources/openapi.json` describes the same
/// routes.
package enum RouteTable {
    package static let routes: [Route] = [
        Route("GET", "/healthz", isOpen: true, HealthEndpoint.live),
        Route("GET", "/readyz", isOpen: true, HealthEndpoint.ready),
        Route("GET", "/metrics", MetricsEndpoint.metrics),
        Route("GET", "/api/v1/openapi.json", OpenAPIEndpoint.document),
        Route("POST", "/api/v1/publish", PublishEndpoint.publish),
        Route("GET", "/api/v1/retained", RetainedEndpoint.list),
        Route("GET", "/api/v1/retained/{topic}", RetainedEndpoint.show),
        Route("DELETE", "/api/v1/retained/{topic}", RetainedEndpoint.clear),
        Route("GET", "/api/v1/sessions", SessionEndpoint.list),
        Route("GET", "/api/v1/sessions/{clientID}", SessionEndpoint.show),
        Route("DELETE", "/api/v1/sessions/{clientID}", SessionEndpoint.end),
        Route(
            "POST", "/api/v1/sessions/{clientID}/subscriptions", SubscriptionEndpoint.subscribe),
        Route(
            "DELETE", "/api/v1/sessions/{clientID}/subscriptions",
            SubscriptionEndpoint.unsubscribe),
        Route("GET", "/api/v1/cluster/nodes", ClusterEndpoint.list),
        Route("GET", "/api/v1/cluster/ranges", RangeEndpoint.list),
        Route("POST", "/api/v1/cluster/ranges/{range}/split", RangeEndpoint.split),
        Route("POST", "/api/v1/cluster/ranges/{range}/transfer", RangeEndpoint.transfer),
        Route("POST", "/api/v1/cluster/presplit", PresplitEndpoint.presplit),
        Route("GET", "/api/v1/cluster/balancer", BalancerEndpoint.status),
        Route("POST", "/api/v1/cluster/balancer/pause", BalancerEndpoint.pause),
        Route("DELETE", "/api/v1/cluster/balancer/pause", BalancerEndpoint.resume),
        Route("GET", "/api/v1/cluster/replicas", ReplicaEndpoint.list),
        Route("PUT", "/api/v1/cluster/replicas/{store}", ReplicaEndpoint.setVoters),
        Route("POST", "/api/v1/cluster/init", ClusterEndpoint.initialize),
        Route("POST", "/api/v1/cluster/nodes/{node}/drain", ClusterEndpoint.drain),
        Route("DELETE", "/api/v1/cluster/nodes/{node}/drain", ClusterEndpoint.undrain),
        Route("POST", "/api/v1/cluster/nodes/{node}/leave", ClusterEndpoint.leave),
        Route("POST", "/api/v1/cluster/recover", RecoveryEndpoint.recover),
        Route("DELETE", "/api/v1/cluster/nodes/{node}", ClusterEndpoint.remove),
    ]

    /// The result of matching a method and a path.
    enum Match {
        case route(Route, parameters: [String])
        /// The path exists, but supports only these other methods.
        case otherMethods([String])
        case nothing
    }

    static func match(_ method: String, _ segments: [String]) -> Match {
        var methods: [String] = []
        for route in routes {
            guard let parameters = route.parameters(of: segments) else { continue }
            if route.method == method { return .route(route, parameters: parameters) }
            methods.append(route.method)
        }
        return methods.isEmpty ? .nothing : .otherMethods(methods)
    }
}
