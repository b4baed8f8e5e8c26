import JSONCoding
import NodeAPI
import Queues

/// Endpoints that list and cancel delayed messages.
enum DelayedEndpoint {
    private struct Listing: Encodable {
        let items: [QueuedMessageBody]
        let total: Int?
        let cursor: String?
    }

    static let routes = [
        Route("GET", "/api/v1/delayed", role: .viewer, scope: .tenant, list),
        Route("DELETE", "/api/v1/delayed", role: .operator, scope: .tenant, cancelMany),
        Route("DELETE", "/api/v1/delayed/{id}", role: .operator, scope: .tenant, cancel),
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

    private static func list(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant", "topic", "limit", "cursor")
        let topic = try topic(request)
        let limit = try request.limit()
        let start = request.query("cursor").flatMap { DelayedMessages.ID($0) }
        guard start != nil || request.query("cursor") == nil else {
            throw .badRequest("queryInvalid", "'cursor' must be that of an earlier response")
        }
        let page = try await run(request) { try $0.list(topic: topic, from: start, limit: limit) }
        let items = page.items.map {
            var body = QueuedMessageBody($0.message)
            body.id = $0.id.description
            body.dueAt = $0.dueAt.milliseconds
            return body
        }
        return .json(
            Listing(
                items: items, total: topic == nil ? page.total : nil, cursor: page.next?.description
            ))
    }

    private static func cancelMany(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant", "topic", "all")
        let topic = try topic(request)
        guard try (topic == nil) == (request.flag("all") == true) else {
            throw .badRequest("queryInvalid", "give either 'topic' or all=true")
        }
        let (count, isComplete) = try await run(request) { try $0.cancel(topic: topic) }
        return .json(["cancelled": .integer(count), "complete": .flag(isComplete)] as JSONValue)
    }

    private static func cancel(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant")
        let ids = [DelayedMessages.ID(request.parameters[0])].compactMap { $0 }
        guard try await run(request, { try $0.cancel(ids) }) == 1 else {
            throw .notFound("delayed message '\(request.parameters[0])'")
        }
        return .nothing
    }
}
