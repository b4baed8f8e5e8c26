import Base
import Broker
import Policy

/// Endpoints that list, show and delete retained messages.
enum RetainedEndpoint {
    static let routes = [
        Route("GET", "/api/v1/retained", role: .viewer, scope: .tenant, list),
        Route("GET", "/api/v1/retained/{topic}", role: .viewer, scope: .tenant, show),
        Route("DELETE", "/api/v1/retained/{topic}", role: .operator, scope: .tenant, clear),
    ]

    static func list(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant", "filter", "limit", "cursor")
        var list = AdminList(tenant: try request.tenant())
        list.pattern = Array((request.query("filter") ?? "#").utf8)
        guard list.pattern.count <= 0xFFFF else { throw Problem(.filterInvalid) }
        let limit = try request.limit()
        list.cursor = try PageCursor(request.query("cursor")).inner
        var items: [AdminRetainedPage.Item] = []
        for _ in 0..<AdminLimits.queriesPerPage {
            list.limit = limit - items.count
            guard
                case .retainedPage(let page) = try await request.client.queryOrThrow(
                    .retainedList(list))
            else { throw Problem(.unavailable) }
            items += page.items
            list.cursor = page.cursor
            if page.cursor.isEmpty || items.count >= limit { break }
        }
        return .json(
            .page(
                items.map { item in
                    .object(
                        [
                            JSONMember("topic", .text(item.topic.text)),
                            JSONMember("byteCount", .integer(Int(item.byteCount))),
                        ] + .time("expiresAt", item.expiresAt))
                },
                cursor: list.cursor.isEmpty ? nil : PageCursor(inner: list.cursor)))
    }

    private static func topic(_ request: AdminRequest) throws(Problem) -> [UInt8] {
        let topic = Array(request.parameters[0].utf8)
        guard topic.count <= 0xFFFF else { throw Problem(.topicInvalid) }
        return topic
    }

    static func show(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant")
        let response = try await request.client.queryOrThrow(
            .retainedShow(try request.tenant(), topic: try topic(request)))
        guard case .message(let message, let expiresAt) = response else {
            throw Problem(.unavailable)
        }
        var members = [
            JSONMember("topic", .text(message.topic.text)),
            JSONMember("qos", .integer(Int(message.qos.rawValue))),
            JSONMember("publisher", .text(message.publisher.text)),
        ]
        members += .time("publishedAt", message.publishedAt) + .time("expiresAt", expiresAt)
        members += message.properties.members
        if let text = String(validating: message.payload, as: UTF8.self) {
            members.append(JSONMember("payload", .text(text)))
        } else {
            members.append(JSONMember("payloadBase64", .text(message.payload.base64)))
        }
        return .json(.object(members))
    }

    static func clear(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant")
        _ = try await request.client.queryOrThrow(
            .retainedClear(try request.tenant(), topic: try topic(request)))
        return .nothing
    }
}

extension [JSONMember] {
    /// Returns a member with a time in milliseconds since 1970, or no member if the time is 0.
    static func time(_ name: String, _ milliseconds: UInt64) -> [JSONMember] {
        milliseconds == 0 ? [] : [JSONMember(name, .integer(Int(clamping: milliseconds)))]
    }
}
