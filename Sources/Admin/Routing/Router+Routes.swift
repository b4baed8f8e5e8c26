import HTTPTypes
import Hummingbird

extension Router where Context == AdminContext {
    /// Creates a router for `routes`. Other methods on their paths get status 405.
    ///
    /// Hummingbird picks the path before it looks at the method, and prefers a literal segment to a
    /// parameter. `POST /sessions/expire` would thus hide the session named `expire` from
    /// `GET /sessions/{clientID}`. So each path gets every route that can match it.
    convenience init(_ routes: [Route], gatekeeper: Gatekeeper, state: AdminState) {
        self.init(context: AdminContext.self)
        let patterns = routes.map(\.pattern)
        let paths = Set(patterns.flatMap { path in (0...path.count).map { Array(path[..<$0]) } })
        for path in paths {
            let matching = zip(routes, patterns).filter { route, pattern in
                // The broker chooses an `{id}`, so it is never the name of an action.
                if route.path.hasSuffix("/{id}"), case .some(.some) = path.last { return false }
                return pattern.count == path.count
                    && zip(pattern, path).allSatisfy { $0 == nil || $0 == $1 }
            }
            guard !matching.isEmpty else { continue }
            let template = RouterPath(
                path.enumerated().map { $1 ?? "{segment\($0)}" }.joined(separator: "/"))
            let refusal = Problem.methodNotAllowed(matching.map(\.0.method))
            for method in HTTPRequest.Method.routed {
                let name = method == .head ? "GET" : method.rawValue
                let candidates = matching.filter { $0.0.method == name }
                guard let best = candidates.first(where: { $0.1 == path }) ?? candidates.first
                else {
                    on(template, method: method) { _, _ -> Response in throw refusal }
                    continue
                }
                on(
                    template, method: method,
                    responder: RouteResponder(
                        route: best.0, routes: routes, gatekeeper: gatekeeper, state: state))
            }
        }
        // Middleware that is added after the routes sees only the requests that match none.
        add(middleware: UnknownPathMiddleware())
    }
}

/// Replaces the router's empty 404 response with a problem that says what to do.
private struct UnknownPathMiddleware: RouterMiddleware {
    func handle(
        _ request: Request, context: AdminContext,
        next: (Request, AdminContext) async throws -> Response
    ) async throws -> Response {
        throw Problem.pathUnknown
    }
}

extension HTTPRequest.Method {
    fileprivate static let routed =
        [.get, .head, .post, .put, .patch, .delete, .options, .trace]
        + [Self("QUERY")].compactMap { $0 }
}

extension Problem {
    fileprivate static func methodNotAllowed(_ methods: [String]) -> Problem {
        var problem = Problem(
            .methodNotAllowed, "methodNotAllowed",
            "the method is not allowed for this path; see the Allow header")
        let unique = methods.enumerated().filter { methods.firstIndex(of: $1) == $0 }.map(\.element)
        problem.headers.append((name: .allow, value: unique.joined(separator: ", ")))
        return problem.endingConnection
    }
}
