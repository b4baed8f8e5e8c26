import APIModel
import Base
import MQTT
import NodeAPI
import Policy
import SinkRuntime
import Sinks

/// Publishes a command and returns its reply. It subscribes to the response topic first, so the
/// device may be on any node.
package enum RequestEndpoint {
    static let path = "/api/v1/request"
    package static let routes = [Route("POST \(path)", .operator, .tenant, send)]

    /// Long enough for a device that is online to reply.
    private static let timeoutSecondsDefault = 5.0

    private struct Command {
        let publish: AdminPublish
        let seconds: Double
        let responseTopic, correlation: [UInt8]
        /// False if the caller has named the response topic.
        let isGenerated: Bool
    }

    private static func send(_ request: AdminRequest, _ input: Input<CommandBody>)
        async throws(Problem) -> Output<QueuedMessageBody>
    {
        let command = try Self.command(input.decode(), request)
        request.audit.describe("topic \(command.publish.message.topic.text)")
        guard let waiting = request.waiting else { throw .busy }
        let registrations = try waiting.subscribe(
            to: replyTopics(of: command, request), correlation: command.correlation,
            in: command.publish.tenant, request.client)
        defer { for registration in registrations { registration.cancel() } }
        let deadline = try await publish(command, waiting, request.client)
        let cause: String
        switch await waiting.outcome(by: deadline) {
        case .reply(let message): return response(with: message)
        case .timedOut: cause = "in \(command.seconds) s"
        case .callerGone: cause = "before the caller closed its side of the connection"
        case .nodeStopped: cause = "before the node stopped"
        }
        throw Problem(
            .gatewayTimeout, "noReply",
            "the message was published, but no reply came on '\(command.responseTopic.text)' "
                + cause)
    }

    /// A mounted device replies to a generated topic below its own prefix. That prefix begins the
    /// command's topic, or else the device would not get the command.
    private static func replyTopics(of command: Command, _ request: AdminRequest)
        -> [WaitingRequest.ReplyTopic]
    {
        let (tenant, topic) = (command.publish.tenant, command.responseTopic)
        guard command.isGenerated else { return [.init(name: topic)] }
        let setting = request.configurationStore.tenants.snapshot(of: tenant)
            .mountPoints(of: tenant)
        let prefixes = (MountRule.list(setting) ?? []).compactMap {
            $0.mountPoint(containing: command.publish.message.topic)?.prefix
        }
        let mounted = Set(prefixes.map { $0 + topic }).filter { $0.count <= UInt16.max }
        return [.init(name: topic, isGenerated: true)] + mounted.map { .init(name: $0) }
    }

    /// Returns the end of the wait for a reply.
    private static func publish(
        _ command: Command, _ waiting: WaitingRequest, _ client: AdminClient
    ) async throws(Problem) -> Instant {
        try await waiting.beginPublish()
        defer { waiting.endPublish(in: command.publish.tenant) }
        let start = Instant.current
        guard start < client.deadline else { throw .requestTableFull }
        switch try await PublishEndpoint.send(command.publish, client) {
        case .delivered: break
        case .dropped:
            throw Problem(
                .gatewayTimeout, "noReply",
                "the message was dropped, so no client can reply; apus ctl why gives the reason")
        case .noMatchingSubscribers:
            throw Problem(
                .gatewayTimeout, "noMatchingSubscribers",
                "no client subscribes to the topic, so none can reply")
        }
        return start + .milliseconds(Int64(command.seconds * 1_000))
    }

    private static func command(_ given: CommandBody, _ request: AdminRequest) throws(Problem)
        -> Command
    {
        let body = given.message.fields
        // Naming the topic of the reply would let a publisher read any topic.
        if body.responseTopic != nil { try request.caller.require(role: .operator) }
        let seconds = given.timeoutSeconds ?? timeoutSecondsDefault
        let timeoutSecondsMax = request.admin.requests.limits.timeoutSecondsMax
        guard seconds > 0, seconds <= timeoutSecondsMax else {
            throw .member(
                "timeoutSeconds", "a number above 0, and at most \(Int(timeoutSecondsMax))")
        }
        var publish = try AdminPublish(body, request)
        guard try BatchEndpoint.key(of: request) == nil else {
            throw .badRequest(
                "idempotencyKeyInvalid",
                "a reply is not kept, so a request cannot have an idempotency key; use a publish")
        }
        guard TopicPrefix(of: publish.message.topic) != .delayed else {
            throw .member("topic", "a topic without $delayed/")
        }
        let generated = request.admin.requests.replies.generateTopic()
        let topic = publish.message.properties.responseTopic ?? generated.topic
        guard !topic.isEmpty, topic != publish.message.topic, !ReservedTopics.contains(topic),
            !topic.contains(where: "+#\0".utf8.contains)
        else { throw .member("responseTopic", "another topic, without wildcards") }
        let correlation = publish.message.properties.correlationData ?? generated.token
        publish.message.properties.responseTopic = topic
        publish.message.properties.correlationData = correlation
        // A device that returns later must not carry out a command that has timed out.
        publish.message.expirySeconds =
            publish.message.expirySeconds ?? UInt32(seconds.rounded(.up))
        return Command(
            publish: publish, seconds: seconds, responseTopic: topic, correlation: correlation,
            isGenerated: body.responseTopic == nil)
    }

    private static func response(with message: SinkMessage) -> Output<QueuedMessageBody> {
        var reply = AdminMessage(topic: message.topic)
        reply.properties = AdminProperties(encoded: message.properties) ?? AdminProperties()
        reply.payload = message.payload
        reply.publisher = message.clientID
        reply.qos = message.qos
        reply.publishedAt = message.time.milliseconds
        return .json(
            QueuedMessageBody(AdminQueuedMessage(message: reply, payloadBytes: reply.payload.count))
        )
    }
}
