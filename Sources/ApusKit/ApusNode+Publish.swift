import Base
import MQTT
import NodeAPI
import NodeServices
import Policy

extension ApusNode {
    /// A message to publish. The optional fields are MQTT 5 properties.
    public struct Message: Sendable {
        public var tenant = TenantName.standard
        public var topic: String
        public var payload: [UInt8]
        /// 0, 1 or 2.
        public var qos: UInt8
        public var retain: Bool
        public var expirySeconds: UInt32?
        public var contentType: String?
        public var responseTopic: String?
        public var correlationData: [UInt8]?
        public var userProperties: [(name: String, value: String)] = []

        public init(
            topic: String, payload: some Sequence<UInt8>, qos: UInt8 = 1, retain: Bool = false
        ) {
            self.topic = topic
            self.payload = Array(payload)
            self.qos = qos
            self.retain = retain
        }

        public init(topic: String, text: String, qos: UInt8 = 1, retain: Bool = false) {
            self.init(topic: topic, payload: text.utf8, qos: qos, retain: retain)
        }
    }

    /// The result of a successful publish.
    public enum PublishOutcome: Sendable {
        case delivered
        /// No subscription matches, or every queue that matches has dropped the message.
        case noMatchingSubscribers
    }

    /// Publishes a message to the whole cluster. Access rules do not apply.
    ///
    /// With QoS 1 and 2, a return guarantees the same as a PUBACK. Messages of one QoS are
    /// delivered in order if each call is awaited before the next.
    /// - Throws: `Failure`, or `CancellationError`, after which the message may still be published.
    @discardableResult
    public func publish(_ message: Message) async throws -> PublishOutcome {
        try Task.checkCancellation()
        let publish = try AdminPublish(message)
        guard let gateway = lifetime.gateway else {
            throw Failure(.unavailable, "cannot publish: the node has stopped")
        }
        let (responses, continuation) = AsyncStream.makeStream(of: AdminResponse.self)
        let worker = AdminGateway.Target.any(publish.publisherHash)
        let ticket = gateway.ask(.publish(publish), worker) { continuation.yield($0) }
        for await response in responses { return try PublishOutcome(response, message.topic) }
        if let ticket { gateway.giveUp(ticket) }
        throw CancellationError()
    }
}

extension AdminPublish {
    fileprivate init(_ source: ApusNode.Message) throws(ApusNode.Failure) {
        guard let qos = QoS(rawValue: source.qos) else {
            throw ApusNode.Failure(.refused, "the QoS is \(source.qos); use 0, 1 or 2")
        }
        var properties = AdminProperties()
        properties.contentType = source.contentType.map { Array($0.utf8) }
        properties.responseTopic = source.responseTopic.map { Array($0.utf8) }
        properties.correlationData = source.correlationData
        properties.userProperties = source.userProperties.map {
            AdminProperties.Pair(name: Array($0.name.utf8), value: Array($0.value.utf8))
        }
        var message = AdminMessage(topic: Array(source.topic.utf8))
        // MQTT encodes these lengths in two bytes.
        var fields: [[UInt8]?] = [message.topic, properties.contentType, properties.responseTopic]
        fields.append(properties.correlationData)
        for pair in properties.userProperties { fields += [pair.name, pair.value] }
        guard fields.allSatisfy({ ($0?.count ?? 0) <= 0xFFFF }) else {
            throw ApusNode.Failure(.refused, "the topic or a property exceeds 65,535 bytes")
        }
        message.qos = qos
        message.retain = source.retain
        message.expirySeconds = source.expirySeconds
        message.publisher = Array("$embedded".utf8)
        message.properties = properties
        message.payload = source.payload
        self.init(tenant: source.tenant, message: message)
    }
}

extension ApusNode.PublishOutcome {
    private static let failures: [AdminFailure: (kind: ApusNode.Failure.Kind, text: String)] = [
        .busy: (.unavailable, "the node is overloaded; try again later"),
        .unavailable: (.unavailable, "a range has no leader; try again later"),
        .unknown: (.outcomeUnknown, "a node failed meanwhile; the message may have been published"),
        .stopped: (.outcomeUnknown, "the node has stopped or is stopping"),
        .storageFull: (.unavailable, "the disk or the memory of a node is full"),
        .tenantUnknown: (
            .refused, "the tenant was deleted, or is not configured (tenancy.unknown)"
        ),
        .topicInvalid: (.refused, "the topic is empty, reserved or too long, or has a wildcard"),
        .propertyInvalid: (.refused, "a property is invalid, or there are too many"),
        .qosNotSupported: (.refused, "the QoS exceeds the tenant's MaximumQoS"),
        .retainNotSupported: (.refused, "the tenant's RetainEnabled is false"),
        .tooLarge: (.refused, "the payload is too large (MaxUserPayloadBytes)"),
    ]

    fileprivate init(_ response: AdminResponse, _ topic: String) throws(ApusNode.Failure) {
        var failure = (kind: ApusNode.Failure.Kind.outcomeUnknown, text: "unexpected response")
        if case .published(let outcome) = response {
            switch outcome {
            case .delivered:
                self = .delivered
                return
            case .noMatchingSubscribers, .dropped:
                self = .noMatchingSubscribers
                return
            case .refused(.quotaExceeded):
                failure = (.refused, "a receiver's queue is full, or a quota is exhausted")
            case .refused(.implementationSpecificError):
                failure = (.unavailable, "a range has no leader; try again later")
            case .refused(let code): failure = (.refused, "\(code)")
            }
        } else if case .refused(let reason) = response {
            failure = Self.failures[reason] ?? (.refused, "\(reason)")
        }
        throw ApusNode.Failure(
            failure.kind, "cannot publish to \(topic.debugDescription): \(failure.text)")
    }
}
