import APIModel
import Base
import MQTT
import NodeAPI

/// Publishes a message through the API. The response is sent when the outcome is known. For QoS 1
/// and 2, the message has by then been stored or queued for every receiver.
package enum PublishEndpoint {
    package static let routes = [
        Route("POST /api/v1/publish", .operator, .tenant, publish)
    ]

    static func publish(_ request: AdminRequest, _ input: Input<PublishBody>) async throws(Problem)
        -> Output<PublishOutcomeBody>
    {
        let publish = try AdminPublish(try input.decode(), request)
        request.audit.describe("topic \(publish.message.topic.text)")
        if let key = try BatchEndpoint.key(of: request) {
            let outcome = try await BatchEndpoint.publishOnce(publish, key: key, request.client)
            return .json(PublishOutcomeBody(outcome: outcome))
        }
        let isDelivered = try await send(publish, request.client)
        return .json(
            PublishOutcomeBody(outcome: isDelivered ? "delivered" : "noMatchingSubscribers"))
    }

    /// Returns whether the topic has a subscriber.
    package static func send(_ publish: AdminPublish, _ client: AdminClient) async throws(Problem)
        -> Bool
    {
        guard
            case .published(let outcome) = try await client.queryOrThrow(
                .publish(publish), .any(publish.publisherHash))
        else { throw Problem(.unavailable) }
        switch outcome {
        case .delivered: return true
        case .noMatchingSubscribers: return false
        case .refused(let code): throw Problem(code, isRetained: publish.message.retain)
        }
    }
}

extension Problem {
    /// Maps the MQTT reason code of a rejected publish to an HTTP error.
    package init(_ code: ReasonCode, isRetained: Bool) {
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
