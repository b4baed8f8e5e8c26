import APIModel
import Base
import MQTT
import NodeAPI
import Policy

extension AdminPublish {
    /// Validates `body`, and that the caller of `request` may publish in its tenant.
    package init(_ body: PublishBody, _ request: borrowing AdminRequest) throws(Problem) {
        try self.init(body, in: try request.tenant(named: body.tenant), request)
    }

    /// Validates `body` for a tenant in which the caller may publish.
    package init(_ body: PublishBody, in tenant: TenantName, _ request: borrowing AdminRequest)
        throws(Problem)
    {
        guard body.timeoutSeconds == nil else {
            throw .member("timeoutSeconds", "absent in a publish")
        }
        guard let topic = body.topic else { throw .missing("topic") }
        var message = AdminMessage(topic: Array(topic.utf8))
        guard (1...0xFFFF).contains(message.topic.count) else { throw Problem(.topicInvalid) }
        message.publisher = AdminMessage.apiPublisher
        message.qos =
            try body.qos == nil ? Self.defaultQoS(in: tenant, request) : body.qos.checkedQoS()
        message.retain = body.retain ?? false
        message.expirySeconds = try body.messageExpiryInterval
            .checked("messageExpiryInterval", 0...Int(UInt32.max)).map { UInt32($0) }
        guard body.payload == nil || body.payloadBase64 == nil else {
            throw .badRequest(
                "memberInvalid", "'payload' and 'payloadBase64' are mutually exclusive")
        }
        message.payload =
            try body.payloadBase64.decodedBase64("payloadBase64")
            ?? Array((body.payload ?? "").utf8)
        message.properties = try AdminProperties(body)
        self.init(tenant: tenant, message: message)
    }

    /// QoS 1, so that offline sessions get the message, unless the tenant would refuse it.
    private static func defaultQoS(in tenant: TenantName, _ request: AdminRequest) -> QoS {
        let settings = request.configurationStore.tenants.settings(for: tenant)
        return settings.maximumQoS > 0 ? .atLeastOnce : .atMostOnce
    }
}

extension AdminProperties {
    fileprivate init(_ body: PublishBody) throws(Problem) {
        self.init()
        payloadFormat = try body.payloadFormatIndicator.checked("payloadFormatIndicator", 0...1)
            .map { UInt8($0) }
        contentType = body.contentType.map { Array($0.utf8) }
        responseTopic = body.responseTopic.map { Array($0.utf8) }
        correlationData = try body.correlationDataBase64.decodedBase64("correlationDataBase64")
        for property in body.userProperties ?? [] {
            guard let name = property.name, let value = property.value else {
                throw .member("userProperties", "a list of objects with 'name' and 'value'")
            }
            userProperties.append(Pair(name: Array(name.utf8), value: Array(value.utf8)))
        }
        // MQTT encodes these lengths in two bytes.
        var longest = max(
            contentType?.count ?? 0, responseTopic?.count ?? 0, correlationData?.count ?? 0)
        for pair in userProperties {
            longest = max(longest, max(pair.name.count, pair.value.count))
        }
        guard longest <= 0xFFFF else { throw Problem(.propertyInvalid) }
    }
}
