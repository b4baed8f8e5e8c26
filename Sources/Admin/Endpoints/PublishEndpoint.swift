import Base
import Broker
import MQTT
import Policy

/// Publishes a message through the API. The response is sent when the outcome is known. For QoS 1
/// and 2, the message has by then been stored or queued for every receiver.
enum PublishEndpoint {
    static let routes = [
        Route("POST", "/api/v1/publish", role: .operator, scope: .tenant, publish)
    ]

    private static let members: Set<String> = [
        "tenant", "topic", "qos", "retain", "payload", "payloadBase64", "messageExpiryInterval",
        "payloadFormatIndicator", "contentType", "responseTopic", "correlationDataBase64",
        "userProperties",
    ]

    static func publish(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        let document = try request.object(members)
        let tenant = try request.tenant(named: try document.text("tenant"))
        let publish = try AdminPublish(document, tenant: tenant)
        // Choose the worker by topic, so that messages published in order are delivered in order.
        let topic = BucketHash.hash(publish.message.topic)
        guard
            case .published(let outcome) = try await request.client.queryOrThrow(
                .publish(publish), .any(topic))
        else { throw Problem(.unavailable) }
        switch outcome {
        case .delivered: return .json(["outcome": "delivered"])
        case .noMatchingSubscribers: return .json(["outcome": "noMatchingSubscribers"])
        case .refused(let code): throw Problem(code, isRetained: publish.message.retain)
        }
    }
}

extension AdminPublish {
    init(_ document: JSONValue, tenant: TenantName) throws(Problem) {
        guard let topic = try document.text("topic") else {
            throw .badRequest("memberMissing", "'topic' is missing")
        }
        var message = AdminMessage(topic: Array(topic.utf8))
        guard message.topic.count <= 0xFFFF else { throw Problem(.topicInvalid) }
        message.publisher = Array("$api".utf8)
        message.qos = QoS(rawValue: UInt8(try document.integer("qos", 0...2) ?? 0)) ?? .atMostOnce
        message.retain = try document.flag("retain") ?? false
        message.expirySeconds = try document.integer(
            "messageExpiryInterval", 0...Int(UInt32.max)
        ).map { UInt32($0) }
        guard document["payload"] == nil || document["payloadBase64"] == nil else {
            throw .badRequest(
                "memberInvalid", "'payload' and 'payloadBase64' are mutually exclusive")
        }
        let text = try document.text("payload") ?? ""
        message.payload = try document.bytes("payloadBase64") ?? Array(text.utf8)
        message.properties = try AdminProperties(document)
        self.init(tenant: tenant, message: message)
    }
}

extension AdminProperties {
    init(_ document: JSONValue) throws(Problem) {
        self.init()
        payloadFormat = try document.integer("payloadFormatIndicator", 0...1).map { UInt8($0) }
        contentType = try document.text("contentType").map { Array($0.utf8) }
        responseTopic = try document.text("responseTopic").map { Array($0.utf8) }
        correlationData = try document.bytes("correlationDataBase64")
        if let value = document["userProperties"] {
            guard let items = value.list else { throw .member("userProperties", "a list") }
            for item in items { userProperties.append(try Pair(item)) }
        }
        // MQTT encodes these lengths in two bytes.
        let parts =
            userProperties.flatMap { [$0.name, $0.value] }
            + [contentType, responseTopic, correlationData].compactMap { $0 }
        guard parts.allSatisfy({ $0.count <= 0xFFFF }) else { throw Problem(.propertyInvalid) }
    }

    /// The properties as JSON members of an API response.
    var members: [JSONMember] {
        var members: [JSONMember] = []
        if let payloadFormat {
            members.append(JSONMember("payloadFormatIndicator", .integer(Int(payloadFormat))))
        }
        if let contentType {
            members.append(JSONMember("contentType", .text(contentType.text)))
        }
        if let responseTopic {
            members.append(JSONMember("responseTopic", .text(responseTopic.text)))
        }
        if let correlationData {
            members.append(JSONMember("correlationDataBase64", .text(correlationData.base64)))
        }
        if !userProperties.isEmpty {
            let pairs = userProperties.map { pair -> JSONValue in
                ["name": .text(pair.name.text), "value": .text(pair.value.text)]
            }
            members.append(JSONMember("userProperties", .list(pairs)))
        }
        return members
    }
}

extension AdminProperties.Pair {
    init(_ item: JSONValue) throws(Problem) {
        guard let members = item.members, members.count == 2, let name = item["name"]?.text,
            let value = item["value"]?.text
        else {
            throw .member("userProperties", "a list of objects with 'name' and 'value'")
        }
        self.init(name: Array(name.utf8), value: Array(value.utf8))
    }
}

extension [UInt8] {
    /// The bytes as text. Invalid UTF-8 is replaced with U+FFFD.
    var text: String { String(decoding: self, as: UTF8.self) }
    var base64: String { String(decoding: Base64.encode(self), as: UTF8.self) }
}

extension Problem {
    /// Maps the MQTT reason code of a rejected publish to an HTTP error.
    init(_ code: ReasonCode, isRetained: Bool) {
        if code == .quotaExceeded {
            let retained =
                "a quota on retained messages is exhausted (TotalRetainTopics, "
                + "TotalRetainMessageSpaceBytes, TotalRetainedMessagesPerSeconds or "
                + "TotalRetainedBytesPerSecond), or "
            self = .quota(
                (isRetained ? retained : "")
                    + "a receiver's queue is full (SessionInboxSize, SessionQueueBytes, "
                    + "TotalPersistentSessionSpaceBytes or limits.queuedBytes)")
        } else if code == .implementationSpecificError {
            self.init(AdminFailure.unavailable)
        } else {
            self.init(.unprocessableContent, "\(code)", "the message was refused: \(code)")
        }
    }
}
