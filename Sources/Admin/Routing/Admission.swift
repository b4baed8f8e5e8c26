import HTTP
import NodeServices

/// Decides from the head of a request whether it is served: by its size, its route and its key.
/// Thread-safe, and quick enough to run on the listener's loop.
final class Admission: Sendable {
    enum Decision {
        case call(RouteCall)
        /// The response needs neither a handler nor the body.
        case respond(APIResponse)
    }

    let options: AdminOptions
    let routes: [Route]
    let adminGateway: AdminGateway
    let state: AdminState
    private let router: Router
    private let gatekeeper: Gatekeeper

    init(_ options: AdminOptions, routes: [Route], adminGateway: AdminGateway, state: AdminState) {
        self.options = options
        self.routes = routes
        self.adminGateway = adminGateway
        self.state = state
        router = Router(routes)
        gatekeeper = Gatekeeper(
            options, state: state, store: adminGateway.configuration, adminGateway.loginRequirement)
    }

    func decide(_ head: RequestHead, from connection: ConnectionOrigin) -> Decision {
        do throws(Problem) {
            // The decoder allows more, because it counts a long page cursor with the header fields.
            guard head.fieldByteCount <= AdminLimits.headerBytesMax else {
                throw Problem(RequestFault.tooLarge)
            }
            let target = try RequestTarget(head.target)
            if target.encodedSegments == ["console", ""] { return .respond(Self.consoleRedirect) }
            let match = try router.match(head.method, target.encodedSegments)
            let origin = RequestOrigin(connection, head, options)
            let caller = try gatekeeper.caller(of: head, match.route, from: origin)
            return .call(RouteCall(match, head, target, from: origin, by: caller, admission: self))
        } catch {
            return .respond(error.response)
        }
    }

    /// The console's links are relative to `/console`. So is this one, because a proxy may add a
    /// prefix to the path.
    private static var consoleRedirect: APIResponse {
        var response = APIResponse(status: .movedPermanently)
        response.headers.append(HTTPField("Location", "../console"))
        return response
    }
}

extension Problem {
    /// The refusal of a request that cannot be decoded.
    init(_ fault: RequestFault) {
        if fault == .tooLarge {
            self.init(
                .headerFieldsTooLarge, "headerTooLarge",
                "the header fields exceed \(AdminLimits.headerBytesMax) bytes or "
                    + "\(AdminLimits.headerFieldsMax) fields")
        } else {
            let code = fault == .targetNotASCII ? "targetInvalid" : "requestInvalid"
            self = .badRequest(code, fault.description)
        }
        endsConnection = true
    }
}
