import APIModel
import Base
import HTTPTypes
import Hummingbird
import HummingbirdCore
import NIOCore
import NodeServices

/// Handles one HTTP request from its head to its response: the timeout, the limits of the head, and
/// routing. `RouteResponder` does the rest.
struct AdminResponder: Sendable {
    private let adminGateway: AdminGateway
    private let state: AdminState
    private let options: AdminOptions
    private let connections: OpenConnections
    private let router: RouterResponder<AdminContext>

    init(
        _ options: AdminOptions, routes: [Route], adminGateway: AdminGateway, state: AdminState,
        connections: OpenConnections
    ) {
        self.connections = connections
        self.adminGateway = adminGateway
        self.state = state
        self.options = options
        let gatekeeper = Gatekeeper(options, state: state, store: adminGateway.configuration)
        router = Router(routes, gatekeeper: gatekeeper, state: state)
            .buildResponder()
    }

    func respond(
        _ request: Request, _ writer: consuming ResponseWriter, _ channel: any Channel
    ) async throws {
        let deadline = NIODeadline.now() + .nanoseconds(options.requestTime.nanoseconds)
        let replyTime =
            request.uri.path == RequestEndpoint.path
            ? Int64(state.requests.limits.timeoutSecondsMax) : 0
        // Close the connection if anything hangs past the deadline, including a client that
        // trickles its body.
        let timeoutTask = channel.eventLoop.scheduleTask(
            deadline: deadline + .seconds(replyTime)
                + .nanoseconds(AdminLimits.lingerTime.nanoseconds)
        ) { channel.close(promise: nil) }
        defer { timeoutTask.cancel() }
        if request.headers[.expect]?.lowercased() == "100-continue",
            request.announcedByteCount <= state.bodyBytesMax
        {
            try await writer.writeInformationalHead(HTTPResponse(status: .continue))
        }
        let client = AdminClient(
            adminGateway: adminGateway, eventLoop: channel.eventLoop, deadline: deadline,
            healthTime: options.healthTime)
        let connection = try await ConnectionOrigin(of: channel)
        let origin = RequestOrigin(connection, request.headers, options)
        // Writing does not count as busy: a client without a key could refuse to read.
        connections.setBusy(true, channel)
        var response = await route(request, from: origin, client, channel)
        connections.setBusy(false, channel)
        let isRefusal = response.headers[.connection] == "close"
        let persists = !isRefusal && connection.persists(after: request.headers)
        if !persists || connection.isHTTP10 {
            response.headers[.connection] = persists ? "keep-alive" : "close"
        }
        try await writer.write(
            response: response.head, body: request.method == .head ? ResponseBody() : response.body)
        connections.responded(channel)
        if isRefusal {
            closeAfterLinger(channel)
        } else if !persists, request.headers[.connection] != "close" {
            // Hummingbird closes only for that exact value. The response may be long, so the client
            // gets the idle time to read it.
            channel.close(mode: .output, promise: nil)
        }
    }

    /// Closes the output side now and the whole connection a little later. With an immediate close,
    /// a client that is still sending would not receive the response.
    private func closeAfterLinger(_ channel: any Channel) {
        channel.close(mode: .output, promise: nil)
        channel.eventLoop.scheduleTask(
            in: .nanoseconds(AdminLimits.lingerTime.nanoseconds)
        ) { channel.close(promise: nil) }
    }

    private func route(
        _ request: Request, from origin: RequestOrigin, _ client: AdminClient,
        _ channel: any Channel
    ) async -> Response {
        do {
            try checkHeaderSize(request)
            let target = try RequestTarget(request.head.path ?? "")
            // The router would skip empty segments, and so take `/sessions/` for `/sessions`.
            guard !target.segments.contains("") else { throw Problem.pathUnknown }
            let source = AdminContext.Source(
                target: target, origin: origin, client: client,
                park: { connections.park(channel, for: $0) })
            return try await router.respond(to: request, context: AdminContext(source: source))
        } catch {
            return Response((error as? Problem ?? .pathUnknown).response)
        }
    }

    /// The HTTP decoder allows more, because it counts a long page cursor with the header fields.
    private func checkHeaderSize(_ request: Request) throws(Problem) {
        guard request.headerByteCount > AdminLimits.headerBytesMax else { return }
        throw Problem.badRequest(
            "headerTooLarge", "the header fields exceed \(AdminLimits.headerBytesMax) bytes"
        ).endingConnection
    }
}

extension Problem {
    package static let pathUnknown = Problem(
        .notFound, "pathUnknown", "unknown path; /api/v1/openapi.json lists all paths"
    ).endingConnection
}
