import Base
import HTTPTypes
import Hummingbird
import NIOCore
import Policy

/// Runs one route: checks the caller, reads the body within its limits, calls the handler, and
/// reports the audit event.
struct RouteResponder: HTTPResponder {
    let route: Route
    let routes: [Route]
    let gatekeeper: Gatekeeper
    let state: AdminState

    func respond(to request: Request, context: AdminContext) async throws -> Response {
        let source = context.source
        let caller = try gatekeeper.caller(of: request, route, from: source.origin)
        state.keyUses.record(caller, source.client)
        let audit = AuditNote()
        var response: APIResponse
        var code = ""
        do throws(Problem) {
            response = try await perform(request, source, caller, audit)
        } catch {
            response = error.response
            code = error.code
        }
        if route.isAudited {
            var event = AuditEvent(
                method: route.method, target: request.head.path ?? "", status: response.status.code)
            event.key = caller.name
            event.keySource = caller.source.rawValue
            event.keyTenant = caller.tenant?.text ?? ""
            event.role = caller.role.rawValue
            event.peer = source.origin.text
            event.code = code
            event.detail = audit.detail
            // A refused request has changed nothing.
            event.isFoldable = route.isPublish || response.status.kind == .clientError
            state.process.audit(event, audit.tenant)
        }
        return Response(response)
    }

    private func perform(
        _ request: Request, _ source: AdminContext.Source, _ caller: Caller, _ audit: AuditNote
    ) async throws(Problem) -> APIResponse {
        let parameters = zip(route.pattern, source.target.segments).filter { $0.0 == nil }.map(\.1)
        func handle(_ body: [UInt8], _ waiting: WaitingRequest? = nil) async throws(Problem)
            -> APIResponse
        {
            let received = AdminRequest(
                target: source.target, parameters: parameters, body: body,
                headers: request.headers, caller: caller, client: source.client, admin: state,
                audit: audit, waiting: waiting)
            let names = SpacedNames(route: route, request: received, routes: routes)
            return try await route.handle(names.resolved())
        }
        if route.isOpen { return try await handle([]) }
        do throws(Problem) {
            try caller.require(route)
        } catch {
            // The body stays unread.
            throw error.endingConnection
        }
        if route.path == RequestEndpoint.path {
            guard let waiting = state.beginWaiting(caller) else { throw Problem.requestTableFull }
            source.park(waiting)
            guard waiting.receive(request.headerByteCount) else { throw Problem.requestTableFull }
            let bytes = try await body(of: request) { part, _ in waiting.receive(part) }
            return try await handle(bytes, waiting)
        }
        let owner = RequestSlots.Owner(caller, route)
        guard state.begin(owner) else { throw Problem.busy.endingConnection }
        var counted = 0
        defer { state.end(owner, byteCount: counted) }
        let bytes = try await body(of: request) { _, total in
            let more = total - AdminLimits.smallBodyBytes - counted
            guard more > 0 else { return true }
            guard state.receive(more, for: owner) else { return false }
            counted += more
            return true
        }
        return try await handle(bytes)
    }

    /// Reads the body. `admit` gets the size of each part and of all so far, and returns whether
    /// there is room for them.
    private func body(
        of request: Request, admit: (_ part: Int, _ total: Int) -> Bool
    ) async throws(Problem) -> [UInt8] {
        let bodyBytesMax = state.bodyBytesMax
        let tooLarge = Problem(
            .contentTooLarge, "bodyTooLarge",
            "the request body exceeds \(bodyBytesMax) bytes (admin.bodyBytesMax)"
        ).endingConnection
        guard request.announcedByteCount <= bodyBytesMax else { throw tooLarge }
        var bytes: [UInt8] = []
        do {
            for try await part in request.body {
                let byteCount = bytes.count + part.readableBytes
                guard byteCount <= bodyBytesMax else { throw tooLarge }
                guard admit(part.readableBytes, byteCount) else {
                    throw Problem.busy.endingConnection
                }
                bytes += part.readableBytesView
            }
            return bytes
        } catch let problem as Problem {
            throw problem
        } catch {
            throw Problem.badRequest(
                "bodyIncomplete", "the request body was not received completely"
            ).endingConnection
        }
    }
}

extension Request {
    /// The size of the body according to `Content-Length`, or 0.
    var announcedByteCount: Int { headers[.contentLength].flatMap { Int($0) } ?? 0 }

    var headerByteCount: Int {
        headers.reduce(head.authority?.utf8.count ?? 0) {
            $0 + $1.name.rawName.utf8.count + $1.value.utf8.count
        }
    }
}
