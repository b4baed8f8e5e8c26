import Base
import MQTT
import NodeAPI
import NodeServices

/// `POST /pub` and `POST /retain` of BifroMQ's API. The body is the payload.
package enum BifroMQMessages {
    private static let invalidQoS = BifroMQError(.badRequest, "Invalid QoS")
    private static let invalidExpiry = BifroMQError(.badRequest, "Invalid expiry seconds")

    private static let publishErrors: BifroMQRequest.Errors = [
        .topicInvalid: BifroMQError(.forbidden, "Unaccepted Topic"), .qosNotSupported: invalidQoS,
        .retainNotSupported: BifroMQError(.forbidden), .tooLarge: BifroMQError(.contentTooLarge),
        .busy: .backPressure, .storageFull: .backPressure, .quotaExceeded: .backPressure,
    ]

    private static let retainErrors: BifroMQRequest.Errors = [
        .topicInvalid: BifroMQError(.badRequest), .qosNotSupported: BifroMQError(.badRequest),
        .retainNotSupported: BifroMQError(.unauthorized), .tooLarge: BifroMQError(.contentTooLarge),
        .busy: .backPressure, .storageFull: .exceedsLimit, .quotaExceeded: .exceedsLimit,
    ]

    package static func publish(_ request: BifroMQRequest) async throws -> APIResponse {
        if request.has("pub_qos"), !request.has("qos") { return try await publishV2(request) }
        var publish = try publication(request, qosHeader: "qos", invalidQoS: invalidQoS)
        publish.message.expirySeconds = try expiry(request, minimum: 1)
        let isDelivered = try await send(publish, request, errors: publishErrors)
        return .word(isDelivered ? "OK" : "NO_MATCH")
    }

    /// In BifroMQ 2.0, `/pub` can also retain the message.
    private static func publishV2(_ request: BifroMQRequest) async throws -> APIResponse {
        do {
            var publish = try publication(request, qosHeader: "pub_qos", invalidQoS: invalidQoS)
            publish.message.retain = try request.optional("retain")?.lowercased() == "true"
            try await send(publish, request, errors: publishErrors)
            return .word()
        } catch let error as BifroMQError {
            throw error.withoutWord
        }
    }

    /// Stores or clears a retained message. Current subscribers do not receive it.
    package static func retain(_ request: BifroMQRequest) async throws -> APIResponse {
        var publish = try publication(
            request, qosHeader: "qos", invalidQoS: BifroMQError(.badRequest))
        publish.message.retain = true
        publish.message.publisher = RetainOnlyPublisher.clientID
        publish.message.expirySeconds = try expiry(request, minimum: 0)
        try await send(publish, request, errors: retainErrors)
        return .word(publish.message.payload.isEmpty ? "CLEARED" : "RETAINED")
    }

    private static func publication(
        _ request: BifroMQRequest, qosHeader: String, invalidQoS: BifroMQError
    ) throws -> AdminPublish {
        let tenant = try request.tenant()
        // The limit on the size of headers keeps the topic below 64 KiB.
        var message = AdminMessage(topic: Array(try request.required("topic").utf8))
        guard let qos = UInt8(exactly: try request.integer(qosHeader)).flatMap(QoS.init) else {
            throw invalidQoS.explained("\(qosHeader) must be 0, 1 or 2")
        }
        _ = try request.required("client_type")
        message.qos = qos
        message.publisher = AdminMessage.apiPublisher
        message.payload = request.base.body
        return AdminPublish(tenant: tenant, message: message)
    }

    private static func expiry(_ request: BifroMQRequest, minimum: Int) throws -> UInt32? {
        guard request.has("expiry_seconds") else { return nil }
        let seconds = try request.integer("expiry_seconds")
        guard seconds >= minimum else {
            throw invalidExpiry.explained("expiry_seconds must be at least \(minimum)")
        }
        return UInt32(seconds)
    }

    /// Returns whether a subscription matches, which is all that BifroMQ reports.
    @discardableResult
    private static func send(
        _ publish: AdminPublish, _ request: BifroMQRequest, errors: BifroMQRequest.Errors
    ) async throws -> Bool {
        // Choose the worker by topic, as `/api/v1/publish` does, to keep messages in order.
        let worker = AdminGateway.Target.any(publish.publisherHash)
        guard
            case .published(let outcome) = try await request.send(
                .publish(publish), worker, errors: errors)
        else { throw Problem(.unavailable) }
        guard case .refused(let code) = outcome else { return outcome != .noMatchingSubscribers }
        let problem = Problem(code, isRetained: publish.message.retain)
        guard code == .quotaExceeded, let error = errors[.quotaExceeded] else { throw problem }
        throw error.explained(problem.detail)
    }
}
