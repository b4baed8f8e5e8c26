import APIModel
import Base
import MQTT
import NodeAPI
import NodeServices

/// Publishes a message through the API. The response is sent when the outcome is known. For QoS 1
/// and 2, the message has by then been stored or queued for every receiver.
package enum PublishEndpoint {
    /// What has become of a message. The raw values are those of the responses.
    package enum Outcome: String, Sendable {
        case delivered, noMatchingSubscribers, dropped
    }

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
        return .json(PublishOutcomeBody(outcome: try await send(publish, request.client).rawValue))
    }

    package static func send(_ publish: AdminPublish, _ client: AdminClient) async throws(Problem)
        -> Outcome
    {
        try await send([publish], client)[0].get()
    }

    /// The same for messages that are sent together, in order.
    package static func send(_ publishes: ArraySlice<AdminPublish>, _ client: AdminClient) async
        -> [Result<Outcome, Problem>]
    {
        let requests = publishes.map {
            (request: NodeRequest.publish($0), worker: $0.publisherHash)
        }
        return zip(publishes.indices, await client.askInOrder(requests)).map { index, response in
            if case .refused(let refusal) = response {
                return .failure(Problem(refusal, of: .publish(publishes[index])))
            }
            guard case .published(let outcome) = response else {
                return .failure(Problem(.unavailable))
            }
            switch outcome {
            case .delivered: return .success(.delivered)
            case .noMatchingSubscribers: return .success(.noMatchingSubscribers)
            case .dropped: return .success(.dropped)
            case .refused(let code):
                return .failure(Problem(code, isRetained: publishes[index].message.retain))
            }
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
