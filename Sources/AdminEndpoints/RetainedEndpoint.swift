import APIModel
import Admin
import Base
import NodeAPI
import Policy

/// Endpoints that list, show and delete retained messages.
enum RetainedEndpoint {
    static let routes = [
        Route("GET /api/v1/retained?tenant&filter&payloads&limit&cursor", .viewer, .tenant, list),
        Route("GET /api/v1/retained/{topic}?tenant", .viewer, .tenant, show),
        Route("DELETE /api/v1/retained/{topic}?tenant", .operator, .tenant, clear),
    ]

    /// The tenant, filter, limit and cursor of the query.
    static func selection(_ request: AdminRequest) throws(Problem) -> AdminList {
        var list = AdminList(tenant: try request.tenant())
        list.pattern = Array((request.query("filter") ?? "#").utf8)
        guard list.pattern.count <= 0xFFFF else { throw Problem(.filterInvalid) }
        list.limit = try request.limit()
        list.cursor = try PageCursor(request.query("cursor")).inner
        return list
    }

    static func list(_ request: AdminRequest) async throws(Problem) -> Output<
        Page<RetainedTopicBody>
    > {
        var list = try selection(request)
        let limit = list.limit
        let hasPayloads = try request.flag("payloads") == true
        var (items, bytes) = ([RetainedTopicBody](), 0)
        for _ in 0..<AdminLimits.queriesPerPage {
            list.limit = limit - items.count
            let (page, cursor) = try await request.client.call { [list] in
                $0.retainedPreviews(list, $1)
            }
            items += page.map { RetainedTopicBody($0, hasPayload: hasPayloads) }
            bytes += page.reduce(0) { $0 + $1.recordBytes }
            list.cursor = cursor
            let isFull = items.count >= limit || bytes >= DataLimits.retainedBytesPerPage
            if cursor.isEmpty || isFull { break }
        }
        return .json(Page(items, cursor: PageCursor(next: list.cursor)?.text))
    }

    private static func topic(_ request: AdminRequest) throws(Problem) -> [UInt8] {
        let topic = Array(request.parameters[0].utf8)
        guard topic.count <= 0xFFFF else { throw Problem(.topicInvalid) }
        return topic
    }

    static func show(_ request: AdminRequest) async throws(Problem) -> Output<RetainedMessageBody> {
        let (tenant, topic) = (try request.tenant(), try topic(request))
        return try await request.respondWithMessages { () async throws(Problem) in
            let found = try await request.client.call(about: subject(topic, tenant)) {
                $0.retained(tenant, topic: topic, $1)
            }
            return (found, found.0.payload.count)
        } body: {
            RetainedMessageBody($0.0, expiresAt: $0.1)
        }
    }

    static func clear(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        let (tenant, topic) = (try request.tenant(), try topic(request))
        try await request.client.call(about: subject(topic, tenant)) {
            $0.clearRetained(tenant, topic: topic, $1)
        }
        return .nothing
    }

    private static func subject(_ topic: [UInt8], _ tenant: TenantName) -> String {
        "retained message on '\(topic.text)' of tenant '\(tenant)'"
    }
}
