import Base
import MQTT
import NIOCore
import NodeAPI
import Policy
import SinkRuntime
import Sinks

/// Publishes a command and returns its reply. It subscribes to the response topic first, so the
/// device may be on any node.
enum RequestEndpoint {
    static let path = "/api/v1/request"
    /// A request holds an HTTP connection and a subscription while it waits.
    static let timeoutSecondsMax = 60.0
    static let routes = [Route("POST", path, role: .operator, scope: .tenant, send)]

    /// Bounds the replies that wait for one request.
    private static let queueBytes = 16 << 20
    /// Long enough for a device that is online to reply.
    private static let timeoutSecondsDefault = 5.0

    private static func send(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        var body = try request.decode(PublishBody.self)
        let seconds = body.timeoutSeconds.take() ?? timeoutSecondsDefault
        guard seconds > 0, seconds <= timeoutSecondsMax else {
            throw .member(
                "timeoutSeconds", "a number above 0, and at most \(Int(timeoutSecondsMax))")
        }
        let publish = try command(body, request, seconds: seconds)
        let topic = publish.message.properties.responseTopic?.text ?? ""
        request.audit.describe("topic \(publish.message.topic.text)")
        let replies: LocalSubscription
        do {
            replies = try await SinkAdministration.run(.sink, on: request.client.adminGateway) {
                try LocalSubscription([topic], tenant: publish.tenant, queueBytes: queueBytes, $0)
            }
        } catch { throw Problem(error) }
        let timer = request.client.eventLoop.scheduleTask(in: .milliseconds(Int64(seconds * 1_000)))
        { replies.cancel() }
        defer {
            timer.cancel()
            replies.cancel()
        }
        guard try await PublishEndpoint.send(publish, request.client) else {
            throw Problem(
                .gatewayTimeout, "noMatchingSubscribers",
                "no client subscribes to the topic, so none can reply")
        }
        guard let reply = await reply(to: publish.message, in: replies) else {
            throw Problem(
                .gatewayTimeout, "noReply",
                "the message was published, but no reply came on '\(topic)' in \(seconds) s")
        }
        return .json(
            QueuedMessageBody(AdminQueuedMessage(message: reply, payloadBytes: reply.payload.count))
        )
    }

    private static func command(_ body: PublishBody, _ request: AdminRequest, seconds: Double)
        throws(Problem)
        -> AdminPublish
    {
        var publish = try AdminPublish(body, request)
        guard try BatchEndpoint.key(of: request) == nil else {
            throw .badRequest(
                "idempotencyKeyInvalid",
                "a reply is not kept, so a request cannot have an idempotency key; use a publish")
        }
        guard TopicPrefix(of: publish.message.topic) != .delayed else {
            throw .member("topic", "a topic without $delayed/")
        }
        let token = Array(String(SecureRandom.uint64(), radix: 36).utf8)
        let topic = publish.message.properties.responseTopic ?? Array("replies/".utf8) + token
        guard !topic.isEmpty, topic != publish.message.topic, !ReservedTopics.contains(topic),
            !topic.contains(where: "+#\0".utf8.contains)
        else { throw .member("responseTopic", "another topic, without wildcards") }
        publish.message.properties.responseTopic = topic
        publish.message.properties.correlationData =
            publish.message.properties.correlationData ?? token
        // A device that returns later must not carry out a command that has timed out.
        publish.message.expirySeconds =
            publish.message.expirySeconds ?? UInt32(seconds.rounded(.up))
        if body.qos == nil { publish.message.qos = .atLeastOnce }
        return publish
    }

    /// An MQTT 3.x device cannot send Correlation Data, so a reply without any counts too.
    private static func reply(to command: AdminMessage, in replies: LocalSubscription) async
        -> AdminMessage?
    {
        while true {
            let messages = await withCheckedContinuation { waiting in
                replies.next { waiting.resume(returning: $0) }
            }
            if messages.isEmpty { return nil }
            for message in messages {
                var reply = AdminMessage(topic: message.topic)
                reply.properties = AdminProperties(encoded: message.properties) ?? AdminProperties()
                reply.payload = message.payload
                reply.publisher = message.clientID
                reply.qos = message.qos
                reply.publishedAt = message.time.milliseconds
                if [nil, command.properties.correlationData].contains(
                    reply.properties.correlationData)
                {
                    return reply
                }
            }
        }
    }
}
