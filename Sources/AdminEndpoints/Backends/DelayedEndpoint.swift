import APIModel
import Admin
import NodeAPI
import Queues

/// Endpoints that list and cancel delayed messages.
enum DelayedEndpoint {

    static let routes = [
        Route("GET /api/v1/delayed?tenant&topic&user&limit&cursor", .viewer, .tenant, list),
        Route(
            "DELETE /api/v1/delayed?tenant&topic&user&all&cursor", .operator, .tenant, cancelMany),
        Route("DELETE /api/v1/delayed/{id}?tenant", .operator, .tenant, cancel),
    ]

    private static func run<Value: Sendable>(
        _ request: AdminRequest, _ body: @escaping @Sendable (DelayedMessages) throws -> Value
    ) async throws(Problem) -> Value {
        let tenant = try request.tenant()
        do {
            return try await DelayedMessages.run(of: tenant, on: request.client.adminGateway, body)
        } catch {
            throw Problem(error)
        }
    }

    private static func topic(_ request: AdminRequest) throws(Problem) -> [UInt8]? {
        guard let topic = request.query("topic") else { return nil }
        guard !topic.isEmpty, !topic.contains(where: "+#".contains), !topic.hasPrefix("$delayed/")
        else {
            throw .badRequest(
                "queryInvalid", "'topic' must be one topic, without wildcards or $delayed/")
        }
        return Array(topic.utf8)
    }

    private static func selection(_ request: AdminRequest) throws(Problem)
        -> DelayedMessages.Selection
    {
        .init(topic: try topic(request), user: request.query("user").map { Array($0.utf8) })
    }

    private static func start(_ request: AdminRequest) throws(Problem) -> DelayedMessages.ID? {
        guard let cursor = request.query("cursor") else { return nil }
        guard let start = DelayedMessages.ID(cursor) else {
            throw .badRequest("queryInvalid", "'cursor' must be that of an earlier response")
        }
        return start
    }

    private static func list(_ request: AdminRequest) async throws(Problem) -> Output<
        DelayedPageBody
    > {
        let wanted = try selection(request)
        let limit = try request.limit()
        let start = try start(request)
        let page = try await run(request) { try $0.list(wanted, from: start, limit: limit) }
        let items = page.items.map {
            var body = QueuedMessageBody($0.message)
            body.id = $0.id.description
            body.dueAt = $0.dueAt.milliseconds
            body.user = $0.user?.text
            body.address = $0.address
            return body
        }
        let listed = Page(items, cursor: page.next?.description)
        return .json(DelayedPageBody(listed, total: wanted.isAll ? page.total : nil))
    }

    private static func cancelMany(_ request: AdminRequest) async throws(Problem) -> Output<
        CancellationBody
    > {
        let wanted = try selection(request)
        guard try wanted.isAll == (request.flag("all") == true) else {
            throw .badRequest("queryInvalid", "give 'topic' or 'user', or else all=true")
        }
        let start = try start(request)
        let (count, next) = try await run(request) { try $0.cancel(wanted, from: start) }
        return .json(CancellationBody(count, cursor: next?.description))
    }

    private static func cancel(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        let ids = [DelayedMessages.ID(request.parameters[0])].compactMap { $0 }
        guard try await run(request, { try $0.cancel(ids) }) == 1 else {
            throw .notFound("delayed message '\(request.parameters[0])'")
        }
        return .nothing
    }
}
