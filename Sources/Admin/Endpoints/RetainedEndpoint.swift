import Base
import NodeAPI

/// Endpoints that list, show and delete retained messages.
enum RetainedEndpoint {
    static let routes = [
        Route("GET", "/api/v1/retained", role: .viewer, scope: .tenant, list),
        Route("GET", "/api/v1/retained/{topic}", role: .viewer, scope: .tenant, show),
        Route("DELETE", "/api/v1/retained/{topic}", role: .operator, scope: .tenant, clear),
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

    static func list(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant", "filter", "payloads", "limit", "cursor")
        var list = try selection(request)
        let limit = list.limit
        let hasPayloads = try request.flag("payloads") == true
        var (items, bytes) = ([RetainedSummary](), 0)
        for _ in 0..<AdminLimits.queriesPerPage {
            list.limit = limit - items.count
            guard
                case .retained(let page, let cursor) = try await request.client.data(
                    .retained(list))
            else { throw Problem(.unavailable) }
            items += page.map { RetainedSummary($0, hasPayload: hasPayloads) }
            bytes += page.reduce(0) { $0 + $1.recordBytes }
            list.cursor = cursor
            let isFull = items.count >= limit || bytes >= DataLimits.retainedBytesPerPage
            if cursor.isEmpty || isFull { break }
        }
        return .json(
            Page(items, cursor: list.cursor.isEmpty ? nil : PageCursor(inner: list.cursor)))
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
        return .json(RetainedDetail(message, expiresAt: expiresAt))
    }

    static func clear(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant")
        _ = try await request.client.queryOrThrow(
            .retainedClear(try request.tenant(), topic: try topic(request)))
        return .nothing
    }
}

private struct RetainedSummary: Encodable {
    let topic: String
    let qos: UInt8
    let byteCount, payloadBytes: Int
    let publishedAt, expiresAt: UInt64?
    let payload, payloadBase64: String?
    let truncated: Bool?

    init(_ item: RetainedPreview, hasPayload: Bool) {
        (topic, qos) = (item.topic.text, item.qos.rawValue)
        (byteCount, payloadBytes) = (item.recordBytes, item.payloadBytes)
        let preview = hasPayload ? PayloadPreview(item.payload, of: item.payloadBytes) : nil
        (payload, payloadBase64, truncated) = (preview?.text, preview?.base64, preview?.truncated)
        publishedAt = item.publishedAt == 0 ? nil : item.publishedAt
        expiresAt = item.expiresAt == 0 ? nil : item.expiresAt
    }
}

/// A whole retained message in a response.
struct RetainedDetail: Encodable {
    let topic, publisher: String
    let qos: UInt8
    let publishedAt, expiresAt: UInt64?
    let payloadFormatIndicator: UInt8?
    let contentType, responseTopic, correlationDataBase64: String?
    let userProperties: [UserPropertyBody]?
    /// Exactly one is set: `payload` if the payload is UTF-8.
    var payload, payloadBase64: String?

    init(_ message: AdminMessage, expiresAt: UInt64) {
        topic = message.topic.text
        publisher = message.publisher.text
        qos = message.qos.rawValue
        publishedAt = message.publishedAt == 0 ? nil : message.publishedAt
        self.expiresAt = expiresAt == 0 ? nil : expiresAt
        let properties = message.properties
        payloadFormatIndicator = properties.payloadFormat
        contentType = properties.contentType?.text
        responseTopic = properties.responseTopic?.text
        correlationDataBase64 = properties.correlationData?.base64
        let pairs = properties.userProperties.map {
            UserPropertyBody(name: $0.name.text, value: $0.value.text)
        }
        userProperties = pairs.isEmpty ? nil : pairs
        payload = String(validating: message.payload, as: UTF8.self)
        payloadBase64 = payload == nil ? message.payload.base64 : nil
    }
}
