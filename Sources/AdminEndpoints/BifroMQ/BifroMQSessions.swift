import APIModel
import Admin
import Base
import FoundationEssentials
import MQTT
import NodeAPI

/// `GET /session`, `GET /session/inbox` and `DELETE /kill` of BifroMQ's API.
enum BifroMQSessions {
    private static let noInbox = BifroMQError(.notFound, "NO_INBOX")

    private static let inboxErrors: BifroMQRequest.Errors = [
        .notFound: noInbox, .moved: BifroMQError(.conflict, "TRY_LATER"),
        .unavailable: BifroMQError(.conflict, "TRY_LATER"),
        .busy: BifroMQError(.tooManyRequests, "BACK_PRESSURE_REJECTED"),
    ]

    static func show(_ request: BifroMQRequest) async throws -> APIResponse {
        guard let session = try await BifroMQSession.find(request, in: request.tenant()),
            let connection = try await connection(of: session, request, [.moved: .notConnected])
        else { throw BifroMQError.notConnected }
        return .json(ClientInfo(session, connection))
    }

    static func showInbox(_ request: BifroMQRequest) async throws -> APIResponse {
        let tenant = try request.tenant()
        guard let session = try await BifroMQSession.find(request, in: tenant, errors: inboxErrors)
        else { throw noInbox }
        var state = InboxState(session.record, try await subscriptions(of: session, request))
        if !session.record.isStored,
            let connection = try await connection(of: session, request, inboxErrors)
        {
            state.createdAt = String(connection.connectedAt)
            state.undeliveredMsgCount = InboxState.text(UInt64(connection.queuedMessages))
        }
        return .json(state)
    }

    /// Disconnects one client, the clients of a user, or all clients of the tenant. As in BifroMQ,
    /// it succeeds if no such client is connected.
    ///
    /// Unlike in BifroMQ, a missing or empty header never widens a request that names a client or
    /// a user.
    static func kill(_ request: BifroMQRequest) async throws -> APIResponse {
        let tenant = try request.tenant()
        _ = try request.required("client_type")
        let redirect = try redirect(request)
        let (user, clientID) = (try request.optional("user_id"), try request.optional("client_id"))
        guard (clientID ?? user) != "" else {
            throw BifroMQError(
                .badRequest,
                "\(clientID == nil ? "user_id" : "client_id") is empty; to disconnect all clients "
                    + "of the tenant, send neither user_id nor client_id")
        }
        guard let clientID else {
            try await BifroMQBulkChanges.disconnect(user: user, in: tenant, redirect, request)
            return .word()
        }
        let name = AdminSessionName(tenant: tenant, clientID: Array(clientID.utf8))
        let owner = user.flatMap { $0.isEmpty ? nil : Array($0.utf8) }
        if let connection = try await BifroMQSession.find(name, user: owner, request)?.connection {
            let disconnect = NodeRequest.data(.disconnect(connection.name, redirect))
            let response = await request.client.ask(disconnect, connection.worker)
            // `moved` means that the connection has ended in the meantime.
            if response != .refused(.moved) {
                try request.check(response, to: disconnect, errors: [:])
            }
        }
        return .word()
    }

    private static func redirect(_ request: BifroMQRequest) throws -> AdminRedirect? {
        let kind = try request.optional("server_redirect") ?? "no"
        guard kind != "no" else { return nil }
        guard kind == "move" || kind == "temp_use" else {
            throw BifroMQError(
                .badRequest, "Invalid server redirect value",
                detail: "server_redirect must be no, move or temp_use")
        }
        let reference = try request.optional("server_reference") ?? ""
        guard let redirect = AdminRedirect(isPermanent: kind == "move", reference: reference) else {
            throw BifroMQError(.badRequest, "server_reference has a control character")
        }
        return redirect
    }

    private static func connection(
        of session: BifroMQSession, _ request: BifroMQRequest, _ errors: BifroMQRequest.Errors
    ) async throws -> AdminConnection? {
        guard let (name, worker) = session.connection else { return nil }
        guard
            case .connection(let connection) = try await request.send(
                .connection(name), worker, errors: errors)
        else { throw Problem(.unavailable) }
        return connection
    }

    private static func subscriptions(of session: BifroMQSession, _ request: BifroMQRequest)
        async throws -> [AdminSubscription]
    {
        var found: [AdminSubscription] = []
        while true {
            let (page, hasMore) =
                try await request.client
                .subscriptions(of: session.record, session.name, skip: found.count)
                .mapError { inboxErrors.error(for: $0, Problem($0, about: session.name.subject)) }
                .get()
            found += page
            if !hasMore || page.isEmpty { return found }
        }
    }
}

/// The body of `GET /session`.
private struct ClientInfo: ResponseBody {
    let tenantId: String
    let type = "MQTT"
    let metadata: [String: String]

    init(_ session: BifroMQSession, _ connection: AdminConnection) {
        let version =
            switch connection.version {
            case .v31: "3"
            case .v311: "4"
            case .v5: "5"
            }
        tenantId = session.name.tenant.text
        metadata = [
            "ver": version, "userId": session.record.user.text,
            "clientId": session.name.clientID.text, "channelId": session.inboxID,
            "address": "/" + connection.peer, "sessionType": session.record.isStored ? "p" : "t",
            "broker": session.record.owner.map { String($0.address.node.rawValue) } ?? "",
        ]
    }
}

/// The body of `GET /session/inbox`. It follows the JSON form of Protocol Buffers: 64-bit numbers
/// are strings, and members that have their default value are omitted.
private struct InboxState: ResponseBody {
    struct FilterOptions: ResponseBody {
        let qos: String?
        let subId: UInt32?
        let retainAsPublished: Bool?
        let noLocal: Bool?
        let retainHandling: String?

        init(_ subscription: AdminSubscription) {
            let options = subscription.options
            qos = [1: "AT_LEAST_ONCE", 2: "EXACTLY_ONCE"][options.maximumQoS.rawValue]
            subId = subscription.subscriptionID == 0 ? nil : subscription.subscriptionID
            retainAsPublished = options.retainAsPublished ? true : nil
            noLocal = options.noLocal ? true : nil
            retainHandling =
                [1: "SEND_AT_SUBSCRIBE_IF_NOT_YET_EXISTS", 2: "DONT_SEND_AT_SUBSCRIBE"][
                    options.retainHandling.rawValue]
        }
    }

    var createdAt: String?
    var expirySeconds: UInt32?
    var topicFilters: [String: FilterOptions]?
    var undeliveredMsgCount: String?
    var lastActiveAt: String?
    var detachedAt: String?

    init(_ session: AdminSession, _ subscriptions: [AdminSubscription]) {
        expirySeconds = session.expirySeconds == 0 ? nil : session.expirySeconds
        undeliveredMsgCount = Self.text(UInt64(session.queuedMessages))
        if !subscriptions.isEmpty {
            topicFilters = Dictionary(subscriptions.map { ($0.filter.text, FilterOptions($0)) }) {
                first, _ in first
            }
        }
        let lifetime = UInt64(session.expirySeconds) * 1_000
        if session.isOnline {
            lastActiveAt = String(WallTime.current.milliseconds)
        } else if session.expiresAt > lifetime {
            detachedAt = String(session.expiresAt - lifetime)
            lastActiveAt = detachedAt
        }
    }

    static func text(_ number: UInt64) -> String? { number == 0 ? nil : String(number) }
}
