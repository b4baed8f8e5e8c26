import Base
import MQTT
import NodeAPI
import Policy
import Queues
import Sinks

/// A batch that a source or a republishing sink is publishing to its own cluster.
///
/// It has no timeout: a full sink or a missing quorum delays the responses, and publishing again
/// would only duplicate the messages. Confined to the channel's thread.
struct LocalPublish {
    private enum Request {
        /// The number of its response.
        case open(UInt32)
        case done(ConnectorFailure?)
    }

    private static let rejections: [AdminFailure: String] = [
        .topicInvalid: "the topic is reserved, or exceeds the tenant's limits",
        .propertyInvalid: "a property is invalid, or there are too many",
        .malformed: "a property is invalid",
        .payloadFormatInvalid: "the payload is declared as UTF-8, but is not",
        .retainNotSupported: "the tenant's RetainEnabled is false",
        .tooLarge: "the payload exceeds the tenant's MaxUserPayloadBytes",
    ]

    let startedAt: Instant
    private let channel: NodeChannel
    private var requests: [Request] = []
    private var responded = 0
    private var rejections: [SendResult.Rejection] = []
    private var firstFailure: (offset: Int, failure: ConnectorFailure)?

    init(
        _ batch: ArraySlice<SinkMessage>, as shape: Republish? = nil, by record: StoredConnector,
        _ channel: NodeChannel
    ) {
        self.channel = channel
        startedAt = channel.now
        let publisher = record.publisher
        let tenant = shape?.tenant ?? record.homeTenant
        channel.beginBatch()
        for original in batch {
            do throws(TemplateError) {
                let source = try shape?.apply(to: original) ?? original
                var message = AdminMessage(topic: source.topic)
                (message.qos, message.retain) = (min(source.qos, .atLeastOnce), source.retain)
                (message.publisher, message.payload) = (publisher, source.payload)
                message.expirySeconds = source.expiry
                message.properties = AdminProperties(encoded: source.properties) ?? .init()
                let publish = AdminPublish(tenant: tenant, message: message)
                let number = channel.send(.publish(publish))
                guard let response = channel.take(number) else {
                    requests.append(.open(number))
                    continue
                }
                let failure = Self.failure(response)
                requests.append(.done(failure))
                // The worker does not know of a request that its full mailbox has refused.
                if let failure, failure.kind != .message { break }
            } catch {
                requests.append(.done(ConnectorFailure(.message, error.reason)))
            }
        }
    }

    var count: Int { requests.count }

    /// Whether a dead letter's reason says that this cluster has refused the message.
    static func hasRejected(_ letter: DeadLetter) -> Bool {
        rejections.values.contains(letter.reason)
    }

    /// Nil until every message has its response.
    mutating func result() -> SendResult? {
        while responded < requests.count {
            let failure: ConnectorFailure?
            switch requests[responded] {
            case .done(let known): failure = known
            case .open(let number):
                guard let response = channel.take(number) else { return nil }
                failure = Self.failure(response)
            }
            if let failure, failure.kind == .message {
                rejections.append(.init(offset: responded, reason: failure.reason))
            } else if let failure, firstFailure == nil {
                firstFailure = (responded, failure)
            }
            responded += 1
        }
        return SendResult(
            handled: firstFailure?.offset ?? count, rejections: rejections,
            failure: firstFailure?.failure)
    }

    private static func failure(_ response: AdminResponse) -> ConnectorFailure? {
        if response.isPublished { return nil }
        if case .refused(let refusal) = response, let reason = rejections[refusal] {
            return ConnectorFailure(.message, reason)
        }
        if response == .refused(.tenantUnknown) {
            return ConnectorFailure(.configuration, "the tenant is not configured; create it")
        }
        if response == .refused(.qosNotSupported) {
            return ConnectorFailure(.configuration, "the tenant's MaximumQoS is 0; raise it")
        }
        let isFull =
            response == .published(.refused(.quotaExceeded)) || response == .refused(.storageFull)
        let cause = isFull ? "a queue, a quota or the disk is full" : "\(QueueError(response))"
        return ConnectorFailure(.temporary, "cannot publish: " + cause)
    }
}
