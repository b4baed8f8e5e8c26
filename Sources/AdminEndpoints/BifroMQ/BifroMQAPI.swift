import Admin
import Policy

/// The HTTP API of BifroMQ 2.0 and 4.0, served if `admin.bifromqAPI` is true.
///
/// Parameters are headers, and results are status codes and words such as `NO_MATCH`. Each route
/// has the role and the scope of its counterpart below `/api/v1`. `Docs/Reference/BIFROMQ-API.md`
/// is the reference; these routes are not in the OpenAPI document.
enum BifroMQAPI {
    typealias Handler = @Sendable (BifroMQRequest) async throws -> APIResponse

    static let routes = tenantRoutes + clusterRoutes

    /// The same paths while the API is off. They name the option that turns it on.
    static let disabledRoutes = routes.map { route in
        Route(route.method, route.path, role: .viewer, scope: .anyKey) { _ throws(Problem) in
            throw Problem(
                .notFound, "pathUnknown",
                "\(route.path) belongs to BifroMQ's API; set admin.bifromqAPI to true and restart")
        }
    }

    private static let tenantRoutes = [
        route("POST", "/pub", .operator, .tenant, BifroMQMessages.publish),
        route("POST", "/retain", .operator, .tenant, BifroMQMessages.retain),
        route("DELETE", "/retain", .operator, .tenant, BifroMQBulkChanges.expireRetained),
        route("GET", "/session", .viewer, .tenant, BifroMQSessions.show),
        route("DELETE", "/session", .operator, .tenant, BifroMQBulkChanges.expireSessions),
        route("DELETE", "/expireinbox", .operator, .tenant, BifroMQBulkChanges.expireInboxes),
        route("GET", "/session/inbox", .viewer, .tenant, BifroMQSessions.showInbox),
        route("DELETE", "/kill", .operator, .tenant, BifroMQSessions.kill),
        route("PUT", "/sub", .operator, .tenant, BifroMQSubscriptions.subscribe),
        route("DELETE", "/unsub", .operator, .tenant, BifroMQSubscriptions.unsubscribe),
    ]

    private static let clusterRoutes = [
        route("GET", "/cluster", .viewer, .cluster, BifroMQTopology.cluster),
        route("GET", "/services", .viewer, .cluster, BifroMQTopology.services),
        route("GET", "/service/landscape", .viewer, .cluster, BifroMQTopology.serviceNodes),
        route("GET", "/service/traffic", .viewer, .cluster, BifroMQTopology.trafficRules),
        route("PUT", "/service/traffic", .admin, .cluster, BifroMQTopology.trafficRules),
        route("DELETE", "/service/traffic", .admin, .cluster, BifroMQTopology.trafficRules),
        route("PUT", "/service/group", .admin, .cluster, BifroMQTopology.trafficRules),
        route("GET", "/stores", .viewer, .cluster, BifroMQTopology.stores),
        route("GET", "/store/landscape", .viewer, .cluster, BifroMQTopology.storeNodes),
        route("GET", "/store/ranges", .viewer, .cluster, BifroMQTopology.ranges),
        route("GET", "/store/balancer", .viewer, .cluster, BifroMQBalancers.state),
        route("PUT", "/store/balancer/enable", .operator, .cluster, BifroMQBalancers.enable),
        route("PUT", "/store/balancer/disable", .operator, .cluster, BifroMQBalancers.disable),
        route("GET", "/store/balancer/rules", .viewer, .cluster, BifroMQBalancers.rules),
        route("PUT", "/store/balancer/rules", .admin, .cluster, BifroMQBalancers.setRules),
    ]

    private static func route(
        _ method: String, _ path: String, _ role: APIRole, _ scope: Route.Scope,
        _ handle: @escaping Handler
    ) -> Route {
        Route(method, path, role: role, scope: scope) { await respond(BifroMQRequest($0), handle) }
    }

    private static func respond(_ request: BifroMQRequest, _ handle: Handler) async -> APIResponse {
        request.describeForAudit()
        var response: APIResponse
        do {
            response = try await handle(request)
        } catch let error as BifroMQError {
            response = error.response
        } catch let problem as Problem {
            // A foreign tenant is refused in the same form as a wrong role.
            response =
                problem.status == .forbidden ? problem.response : BifroMQError(problem).response
        } catch {
            response = BifroMQError(.internalServerError, "\(error)").response
        }
        response.addHeader("req_id", String(request.id))
        return response
    }
}
