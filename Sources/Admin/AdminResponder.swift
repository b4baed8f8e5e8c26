import Base
import Broker
import HTTPTypes
import HummingbirdCore
import NIOCore

/// Handles one HTTP request from its head to its response: authentication, routing, size limits and
/// the timeout.
struct AdminResponder: Sendable {
    let adminGateway: AdminGateway
    let state: AdminState
    let options: AdminOptions
    let refusals: RefusalLog

    /// True if no API keys are configured. Only this host is then served, and only under its
    /// loopback names.
    private var needsNoKey: Bool { state.keyTable.isEmpty && options.address.isLocal }

    func respond(
        _ request: Request, _ writer: consuming ResponseWriter, _ channel: any Channel
    ) async throws {
        let deadline = NIODeadline.now() + .nanoseconds(options.requestTime.nanoseconds)
        // Close the connection if anything hangs past the deadline, including a client that
        // trickles its body.
        let timeoutTask = channel.eventLoop.scheduleTask(
            deadline: deadline + .nanoseconds(AdminLimits.lingerTime.nanoseconds)
        ) { channel.close(promise: nil) }
        defer { timeoutTask.cancel() }
        if request.headers[.expect]?.lowercased() == "100-continue",
            announcedCount(request) <= state.bodyBytesMax
        {
            try await writer.writeInformationalHead(HTTPResponse(status: .continue))
        }
        let client = AdminClient(
            adminGateway: adminGateway, eventLoop: channel.eventLoop, deadline: deadline,
            healthTime: options.healthTime)
        let connection = try await channel.eventLoop.submit {
            try channel.pipeline.syncOperations.handler(type: PreambleHandler.self).origin
        }.get()
        let origin = RequestOrigin(connection, request.headers, options)
        var response = await respond(to: request, from: origin, client)
        if request.method == .head { response.body = [] }
        try await writer.write(
            response: head(of: response),
            body: response.body.isEmpty
                ? ResponseBody() : ResponseBody(byteBuffer: ByteBuffer(bytes: response.body)))
        if response.endsConnection { closeAfterLinger(channel) }
    }

    /// Closes the output side now and the whole connection a little later. With an immediate close,
    /// a client that is still sending would not receive the response.
    private func closeAfterLinger(_ channel: any Channel) {
        channel.close(mode: .output, promise: nil)
        channel.eventLoop.scheduleTask(
            in: .nanoseconds(AdminLimits.lingerTime.nanoseconds)
        ) { channel.close(promise: nil) }
    }

    private func head(of response: APIResponse) -> HTTPResponse {
        var head = HTTPResponse(status: response.status)
        if let type = response.contentType { head.headerFields[.contentType] = type }
        if response.status != .noContent {
            head.headerFields[.contentLength] = String(response.body.count)
        }
        head.headerFields[.cacheControl] = "no-store"
        head.headerFields[.xContentTypeOptions] = "nosniff"
        if response.endsConnection { head.headerFields[.connection] = "close" }
        for (name, value) in response.headers { head.headerFields[name] = value }
        return head
    }

    private func respond(to request: Request, from origin: RequestOrigin, _ client: AdminClient)
        async
        -> APIResponse
    {
        do throws(Problem) {
            return try await perform(request, from: origin, client)
        } catch {
            return error.response
        }
    }

    private func perform(
        _ request: Request, from origin: RequestOrigin, _ client: AdminClient
    ) async throws(Problem) -> APIResponse {
        try checkHeaderSize(request)
        let target = try RequestTarget(request.head.path ?? "")
        let method = request.method == .head ? "GET" : request.method.rawValue
        switch RouteTable.match(method, target.segments, options) {
        case .nothing:
            throw Problem(
                .notFound, "pathUnknown", "unknown path; /api/v1/openapi.json lists all paths"
            ).endingConnection
        case .otherMethods(let methods):
            var problem = Problem(
                .methodNotAllowed, "methodNotAllowed",
                "the method is not allowed for this path; see the Allow header")
            problem.headers.append((name: .allow, value: methods.joined(separator: ", ")))
            throw problem.endingConnection
        case .route(let route, let parameters):
            if !origin.isFromTrustedProxy { try checkHost(request) }
            guard !route.isOpen else {
                return try await route.handle(
                    AdminRequest(
                        target: target, body: [], headers: request.headers, caller: .anonymous,
                        client: client, admin: state, audit: AuditNote()))
            }
            let caller = try authorise(request, route, origin)
            try caller.require(route)
            guard state.begin() else { throw Problem.busy.endingConnection }
            defer { state.end() }
            var isLarge = false
            defer { if isLarge { state.endLargeBody() } }
            let body = try await body(of: request, isLarge: &isLarge)
            return try await route.handle(
                AdminRequest(
                    target: target, parameters: parameters, body: body,
                    headers: request.headers,
                    caller: caller, client: client, admin: state, audit: AuditNote()))
        }
    }

    /// The HTTP decoder allows more, because it counts a long page cursor with the header fields.
    private func checkHeaderSize(_ request: Request) throws(Problem) {
        let byteCount = request.headers.reduce(request.head.authority?.utf8.count ?? 0) {
            $0 + $1.name.rawName.utf8.count + $1.value.utf8.count
        }
        guard byteCount > AdminLimits.headerBytesMax else { return }
        throw Problem.badRequest(
            "headerTooLarge", "the header fields exceed \(AdminLimits.headerBytesMax) bytes"
        ).endingConnection
    }

    // MARK: Authentication

    private func authorise(
        _ request: Request, _ route: Route, _ origin: RequestOrigin
    ) throws(Problem) -> Caller {
        if needsNoKey, !origin.isProxied { return .local }
        let keys = state.keyTable
        let bearer = request.headers[.authorization].flatMap { value -> String? in
            let parts = value.split(separator: " ", maxSplits: 1)
            return parts.count == 2 && parts[0].lowercased() == "bearer" ? String(parts[1]) : nil
        }
        if let key = bearer ?? request.headers[.apiKey], let name = keys.name(of: key) {
            return Caller(name: name, source: .file, role: .admin, tenant: nil)
        }
        refusals.note(route, origin)
        let detail =
            needsNoKey
            ? "a request through a proxy needs an API key, and the node has no admin.apiKeyFile"
            : "a valid API key is required; send Authorization: Bearer KEY"
        var problem = Problem(.unauthorized, "keyInvalid", "\(detail) (client: \(origin.text))")
        problem.headers.append((name: .wwwAuthenticate, value: "Bearer"))
        throw problem.endingConnection
    }

    /// Protects a listener without API keys from web pages in a local browser. A page could reach
    /// the port under its own host name that resolves to loopback (DNS rebinding), or send a
    /// cross-site request whose response it does not need.
    private func checkHost(_ request: Request) throws(Problem) {
        guard needsNoKey else { return }
        if request.method != .get, request.method != .head, request.headers[.origin] != nil {
            throw Problem(
                .forbidden, "originForbidden",
                "without API keys, requests from web pages are limited to GET and HEAD"
            ).endingConnection
        }
        guard let authority = request.head.authority else { return }
        var host = authority[...]
        if let colon = host.lastIndex(of: ":"), !host.hasSuffix("]") { host = host[..<colon] }
        if ["localhost", "[::1]"].contains(host) || IPAddress(host)?.isLoopback == true { return }
        throw Problem(
            .misdirectedRequest, "hostUnknown",
            "without API keys only localhost and loopback addresses are served"
        ).endingConnection
    }

    // MARK: Body

    private func announcedCount(_ request: Request) -> Int {
        request.headers[.contentLength].flatMap { Int($0) } ?? 0
    }

    /// Reads the body. Sets `isLarge` once the request counts towards `AdminLimits.largeBodiesMax`.
    private func body(of request: Request, isLarge: inout Bool) async throws(Problem) -> [UInt8] {
        let bodyBytesMax = state.bodyBytesMax
        let tooLarge = Problem(
            .contentTooLarge, "bodyTooLarge",
            "the request body exceeds \(bodyBytesMax) bytes (admin.bodyBytesMax)"
        ).endingConnection
        guard announcedCount(request) <= bodyBytesMax else { throw tooLarge }
        var bytes: [UInt8] = []
        do {
            for try await part in request.body {
                let byteCount = bytes.count + part.readableBytes
                guard byteCount <= bodyBytesMax else { throw tooLarge }
                if !isLarge, byteCount > AdminLimits.largeBodyBytes {
                    guard state.beginLargeBody() else { throw Problem.busy.endingConnection }
                    isLarge = true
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

extension HTTPField.Name {
    fileprivate static let apiKey = HTTPField.Name("X-API-Key") ?? .authorization
}
