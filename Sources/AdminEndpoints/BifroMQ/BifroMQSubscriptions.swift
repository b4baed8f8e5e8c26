import Admin
import Base
import MQTT
import NodeAPI
import NodeServices
import Policy

/// `PUT /sub` and `DELETE /unsub` of BifroMQ's API.
///
/// BifroMQ 4.0 names a connected session by `user_id` and `client_id`. BifroMQ 2.0 names a session
/// by `inbox_id` and `subbroker_id`, and a persistent one may be offline.
enum BifroMQSubscriptions {
    private static let invalidFilter = BifroMQError(.badRequest, "TOPIC_FILTER_INVALID")

    /// The value of the response header `sub_qoS` for a failure.
    private static let failureCode = "128"

    static func subscribe(_ request: BifroMQRequest) async throws -> APIResponse {
        if isV2(request) { return try await subscribeV2(request) }
        let tenant = try request.tenant()
        let qos = try qos(request)
        let filter = try filter(request, invalid: invalidFilter)
        let session = try await connectedSession(request, in: tenant)
        let result = try await add(filter, qos, to: session, request, invalid: invalidFilter)
        return .word(result.isNew ? "OK" : "EXISTS")
    }

    static func unsubscribe(_ request: BifroMQRequest) async throws -> APIResponse {
        if isV2(request) { return try await unsubscribeV2(request) }
        let tenant = try request.tenant()
        let filter = try filter(request, invalid: invalidFilter)
        let session = try await connectedSession(request, in: tenant)
        return .word(try await remove(filter, from: session, request) ? "OK" : "NO_SUB")
    }

    private static func connectedSession(_ request: BifroMQRequest, in tenant: TenantName)
        async throws -> BifroMQSession
    {
        let session = try await BifroMQSession.find(
            request, in: tenant, errors: [.busy: .backPressure])
        guard let session, session.connection != nil else { throw BifroMQError.notConnected }
        return session
    }

    // MARK: BifroMQ 2.0

    private static func isV2(_ request: BifroMQRequest) -> Bool {
        (request.has("inbox_id") || request.has("subbroker_id")) && !request.has("client_id")
    }

    /// The result is in the response header `sub_qoS`. Only an invalid filter changes the status.
    private static func subscribeV2(_ request: BifroMQRequest) async throws -> APIResponse {
        let qos = try qos(request)
        let session = try await inbox(request)
        var response = APIResponse.word()
        var code = failureCode
        do {
            let filter = try filter(request, invalid: BifroMQError(.forbidden))
            guard let session else { throw BifroMQError.noSuchInbox }
            let result = try await add(
                filter, qos, to: session, request, invalid: BifroMQError(.forbidden))
            code = String(result.maximumQoS.rawValue)
        } catch let error as BifroMQError where error.status.isClientError {
            // A missing header is an error of the request, not a failed subscription.
            _ = try request.required("topic_filter")
            response = error.withoutWord.response
            if error.status != .forbidden { response.status = .ok }
        }
        response.addHeader("sub_qoS", code)
        return response
    }

    private static func unsubscribeV2(_ request: BifroMQRequest) async throws -> APIResponse {
        let session = try await inbox(request)
        let filter = try filter(request, invalid: BifroMQError(.forbidden))
        guard let session else { throw BifroMQError.noSuchInbox }
        guard try await remove(filter, from: session, request) else {
            throw BifroMQError(.notFound, detail: "the session has no such subscription")
        }
        return .word()
    }

    private static func inbox(_ request: BifroMQRequest) async throws -> BifroMQSession? {
        let tenant = try request.tenant()
        let inboxID = try request.required("inbox_id")
        let kind = try request.integer("subbroker_id")
        guard kind == 0 || kind == 1 else {
            throw BifroMQError(
                .notImplemented,
                "Apus has no sub-broker plugins; use subbroker_id 0 for a clean session, or 1 for "
                    + "a persistent session")
        }
        let session = try await BifroMQSession.find(inboxID: inboxID, in: tenant, request)
        return session?.record.isStored == (kind == 1) ? session : nil
    }

    // MARK: Both versions

    private static func qos(_ request: BifroMQRequest) throws -> QoS {
        let number = try request.integer("sub_qos")
        guard let qos = UInt8(exactly: number).flatMap(QoS.init) else {
            throw BifroMQError(.badRequest, "Invalid sub qos: \(number)")
        }
        return qos
    }

    private static func filter(_ request: BifroMQRequest, invalid: BifroMQError) throws -> [UInt8] {
        let filter = Array(try request.required("topic_filter").utf8)
        let isValid = filter.withRawSpan {
            (try? TopicFilter.parse($0, ByteRange(whole: $0), .protocolLimits)) != nil
        }
        guard isValid else { throw invalid.explained("topic_filter is not a valid topic filter") }
        return filter
    }

    private static func add(
        _ filter: [UInt8], _ qos: QoS, to session: BifroMQSession, _ request: BifroMQRequest,
        invalid: BifroMQError
    ) async throws -> AdminGrant {
        let options = SubscriptionOptions(
            maximumQoS: qos, noLocal: false, retainAsPublished: false, retainHandling: .send)
        let wanted = AdminSubscription(filter: filter, options: options)
        let errors = errors(for: session, invalid: invalid)
        let grant: AdminGrant
        if !session.record.isStored, let (name, worker) = session.connection {
            let response = try await request.send(
                .subscribeConnection(name, wanted), worker, errors: errors)
            guard case .subscribed(let qos, let isNew) = response else {
                throw Problem(.unavailable)
            }
            grant = (qos, isNew)
        } else {
            grant = try await request.client.result { $0.subscribe(session.name, wanted, $1) }
                .mapError { errors.error(for: $0, Problem($0, changing: session.name.subject)) }
                .get()
        }
        if let (name, worker) = session.connection {
            var granted = wanted
            granted.options = SubscriptionOptions(
                maximumQoS: grant.maximumQoS, noLocal: false, retainAsPublished: false,
                retainHandling: .send)
            // The subscription holds even if the client has gone meanwhile.
            _ = await request.client.ask(.sendRetained(name, granted), worker)
        }
        return grant
    }

    /// Returns whether the subscription existed.
    private static func remove(
        _ filter: [UInt8], from session: BifroMQSession, _ request: BifroMQRequest
    ) async throws -> Bool {
        let errors = errors(for: session, invalid: invalidFilter)
        if !session.record.isStored, let (name, worker) = session.connection {
            let change = NodeRequest.unsubscribeConnection(name, filter: filter)
            let response = await request.client.ask(change, worker)
            guard response != .refused(.notFound) else { return false }
            try request.check(response, to: change, errors: errors)
            return true
        }
        let result = await request.client.result {
            $0.unsubscribe(session.name, filter: filter, $1)
        }
        guard let failure = result.failure, failure != .notFound else {
            return result.failure == nil
        }
        throw errors.error(for: failure, Problem(failure, changing: session.name.subject))
    }

    private static func errors(for session: BifroMQSession, invalid: BifroMQError)
        -> BifroMQRequest.Errors
    {
        let sharedAndStored = BifroMQError(
            .notImplemented,
            "the API cannot change shared subscriptions of a persistent session; its client must "
                + "send SUBSCRIBE or UNSUBSCRIBE")
        return [
            .filterInvalid: invalid, .outsideMountPoint: invalid, .wildcardsNotSupported: invalid,
            .sharesNotSupported: session.record.isStored ? sharedAndStored : invalid,
            .quotaExceeded: .exceedsLimit, .sessionFiltersFull: .exceedsLimit,
            .groupFull: .exceedsLimit, .busy: .backPressure, .notFound: .notConnected,
            .moved: .notConnected,
        ]
    }
}

extension BifroMQError {
    fileprivate static let noSuchInbox = BifroMQError(
        .notFound,
        detail: "no such session; inbox_id must be USER/CLIENT_ID, and subbroker_id must be 0 for "
            + "a clean session or 1 for a persistent session")
}
