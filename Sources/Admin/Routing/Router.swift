import HTTP

/// Finds the route of a method and a path. Immutable.
///
/// The router picks the path before it looks at the method, and prefers a literal segment to a
/// parameter. `POST /sessions/expire` must not hide the session named `expire` from
/// `GET /sessions/{clientID}`, so each path has every route that can match it.
struct Router: Sendable {
    /// A route, and the positions of its parameters among the segments of a path.
    final class Match: Sendable {
        let route: Route
        let parameterPositions: [Int]

        fileprivate init(_ route: Route) {
            self.route = route
            parameterPositions = route.pattern.enumerated().filter { $1 == nil }.map(\.offset)
        }
    }

    /// The start of at least one route's path.
    private final class Node: Sendable {
        let literals: [String: Node]
        let parameter: Node?
        /// The routes that match this path, those that spell it exactly first.
        let matches: [Match]
        /// The methods of those routes, in the order of the route table.
        let allowed: [String]

        /// `path` has nil for each parameter.
        init(_ path: [String?], _ all: [(match: Match, pattern: [String?])]) {
            let next = Set(
                all.filter { $0.pattern.count > path.count && $0.pattern.starts(with: path) }
                    .map { $0.pattern[path.count] })
            literals = Dictionary(
                uniqueKeysWithValues: next.compactMap { $0 }.map { ($0, Node(path + [$0], all)) })
            parameter = next.contains(nil) ? Node(path + [nil], all) : nil
            let matching = all.filter { match, pattern in
                guard pattern.count == path.count else { return false }
                // The broker chooses an `{id}`, so it is never the name of an action.
                if case .some(.some) = path.last, match.route.path.hasSuffix("/{id}") {
                    return false
                }
                return zip(pattern, path).allSatisfy { $0 == nil || $0 == $1 }
            }
            matches = (matching.filter { $1 == path } + matching.filter { $1 != path }).map(\.match)
            let methods = matching.map(\.match.route.method).flatMap {
                $0 == "GET" ? [$0, "HEAD"] : [$0]
            }
            allowed = methods.enumerated().filter { methods.firstIndex(of: $1) == $0 }.map { $1 }
        }

        func find(_ segments: ArraySlice<String>) -> Node? {
            guard let segment = segments.first else { return self }
            let rest = segments.dropFirst()
            return literals[segment]?.find(rest) ?? parameter?.find(rest)
        }
    }

    private static let knownMethods = [
        "GET", "POST", "PUT", "DELETE", "PATCH", "OPTIONS", "TRACE", "QUERY",
    ]

    private let root: Node

    init(_ routes: [Route]) { root = Node([], routes.map { (Match($0), $0.pattern) }) }

    /// The segments are still percent-encoded. A literal thus has one spelling, on which the rules
    /// of a proxy can rely.
    func match(_ method: String, _ segments: [String]) throws(Problem) -> Match {
        let method = method == "HEAD" ? "GET" : method
        guard Self.knownMethods.contains(method) else { throw .methodUnknown }
        // A parameter is never empty.
        guard !segments.contains(""), let node = root.find(segments[...]), !node.matches.isEmpty
        else { throw .pathUnknown }
        guard let match = node.matches.first(where: { $0.route.method == method }) else {
            throw .methodNotAllowed(node.allowed)
        }
        return match
    }
}

extension Problem {
    package static let pathUnknown = Problem(
        .notFound, "pathUnknown", "unknown path; /api/v1/openapi.json lists all paths"
    ).endingConnection

    fileprivate static let methodUnknown = Problem.badRequest(
        "requestInvalid", "unknown method; /api/v1/openapi.json lists all operations"
    ).endingConnection

    fileprivate static func methodNotAllowed(_ methods: [String]) -> Problem {
        var problem = Problem(
            .methodNotAllowed, "methodNotAllowed",
            "the method is not allowed for this path; see the Allow header")
        problem.headers.append(HTTPField("Allow", methods.joined(separator: ", ")))
        return problem.endingConnection
    }
}
