import Base
import Broker
import MQTT
import Policy

/// Endpoints that list, show, disconnect and discard sessions.
enum SessionEndpoint {
    // MARK: List

    /// Lists persistent sessions first, from the ranges, and then the transient sessions of each
    /// node in turn.
    static func list(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant", "prefix", "online", "limit", "cursor")
        var list = AdminList(tenant: try request.tenant())
        list.pattern = Array((request.query("prefix") ?? "").utf8)
        guard list.pattern.count <= 0xFFFF else {
            throw .badRequest("queryInvalid", "'prefix' is too long")
        }
        if let online = try request.flag("online") {
            list.presence = online ? .online : .offline
        }
        let limit = try request.limit()
        var cursor: PageCursor? = try PageCursor(request.query("cursor"))
        var found: [AdminSession] = []
        for _ in 0..<AdminLimits.queriesPerPage {
            guard let position = cursor, found.count < limit else { break }
            list.cursor = position.inner
            list.limit = limit - found.count
            let page = try await page(list, position, request.client)
            found += page.sessions
            cursor = try await next(position, page.cursor, list.presence, request.client)
        }
        return .json(.page(found.map { .object($0.members) }, cursor: cursor))
    }

    private static func page(
        _ list: AdminList, _ address: PageCursor, _ client: AdminClient
    ) async throws(Problem) -> AdminSessionPage {
        let response: AdminResponse
        if let node = address.node {
            guard let cursor = AdminWorkerCursor(list.cursor) else { throw .cursorInvalid }
            let known = await client.ask(
                .connectedSessions(list), .address(WorkerAddress(node: node, worker: cursor.worker))
            )
            // The node has stopped, so its connections no longer exist.
            if known == .refused(.moved) { return AdminSessionPage() }
            if case .refused(let refusal) = known { throw Problem(refusal) }
            response = known
        } else {
            response = try await client.queryOrThrow(.storedSessions(list))
        }
        guard case .sessionPage(let page) = response else { throw Problem(.unavailable) }
        return page
    }

    /// Returns the cursor of the next page, or nil after the last page.
    private static func next(
        _ pageCursor: PageCursor, _ inner: [UInt8], _ presence: AdminList.Presence,
        _ client: AdminClient
    ) async throws(Problem) -> PageCursor? {
        if !inner.isEmpty { return PageCursor(node: pageCursor.node, inner: inner) }
        guard presence != .offline else { return nil }
        guard case .nodes(let nodes) = try await client.queryOrThrow(.nodes) else {
            throw Problem(.unavailable)
        }
        // Visit nodes in ID order. Skip nodes that are down, because their connections no longer
        // exist.
        let next = nodes.first { node in
            node.state != .down && pageCursor.node.map { $0 < node.node } ?? true
        }
        return next.map { PageCursor(node: $0.node, inner: []) }
    }

    // MARK: Show

    static func name(_ request: AdminRequest) throws(Problem) -> AdminSessionName {
        let clientID = Array(request.parameters[0].utf8)
        guard clientID.count <= 0xFFFF else { throw .notFound("session") }
        return AdminSessionName(tenant: try request.tenant(), clientID: clientID)
    }

    static func find(
        _ name: AdminSessionName, _ client: AdminClient
    ) async throws(Problem) -> AdminSession {
        guard case .session(let session) = try await client.queryOrThrow(.session(name)) else {
            throw Problem(.unavailable)
        }
        return session
    }

    static func show(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant")
        let name = try name(request)
        let session = try await find(name, request.client)
        var members = session.members
        if let owner = session.owner {
            let connection = AdminConnectionName(session: name, token: owner.token)
            let response = await request.client.ask(
                .connection(connection), .address(owner.address))
            // The connection may have closed since the lookup. In that case omit its details.
            if case .connection(let shown) = response {
                members.append(JSONMember("connection", .object(shown.members(owner))))
                if !session.isStored {
                    members.set("queuedMessages", .integer(Int(shown.queuedMessages)))
                    members.set("subscriptionCount", .integer(Int(shown.subscriptionCount)))
                }
            }
        }
        let subscriptions = await subscriptions(of: name, session, request.client)
        members.append(JSONMember("subscriptions", .list(subscriptions.map(\.json))))
        return .json(.object(members))
    }

    /// Returns up to `AdminLimits.pageMax` of the session's subscriptions. If a query fails,
    /// returns those found so far.
    private static func subscriptions(
        of name: AdminSessionName, _ session: AdminSession, _ client: AdminClient
    ) async -> [AdminSubscription] {
        var found: [AdminSubscription] = []
        for _ in 0..<AdminLimits.queriesPerPage {
            let skip = UInt32(found.count)
            let response: AdminResponse
            if session.isStored {
                response = await client.ask(.subscriptions(name, skip: skip), .any(0))
            } else if let owner = session.owner {
                response = await client.ask(
                    .connectionSubscriptions(
                        AdminConnectionName(session: name, token: owner.token), skip: skip),
                    .address(owner.address))
            } else {
                return found
            }
            guard case .subscriptionPage(let page, let hasMore) = response else { return found }
            found += page
            if !hasMore || page.isEmpty || found.count >= AdminLimits.pageMax { break }
        }
        return Array(found.prefix(AdminLimits.pageMax))
    }

    // MARK: Disconnect

    /// Disconnects the session's client. With `discard`, also deletes a persistent session.
    static func end(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant", "discard", "will")
        let name = try name(request)
        let publishesWill = try request.flag("will") ?? true
        if try request.flag("discard") == true {
            _ = try await request.client.queryOrThrow(
                .terminate(name, publishesWill: publishesWill))
            return .nothing
        }
        let session = try await find(name, request.client)
        guard let owner = session.owner else {
            throw Problem(.conflict, "notConnected", "the session has no connection")
        }
        _ = try await request.client.queryOrThrow(
            .disconnect(AdminConnectionName(session: name, token: owner.token)),
            .address(owner.address))
        return .nothing
    }
}

extension AdminSession {
    var members: [JSONMember] {
        var members = [
            JSONMember("clientID", .text(clientID.text)),
            JSONMember("user", .text(user.text)),
            JSONMember("online", .flag(isOnline)),
            JSONMember("stored", .flag(isStored)),
            JSONMember("hasWill", .flag(hasWill)),
            JSONMember("subscriptionCount", .integer(Int(subscriptionCount))),
            JSONMember("queuedMessages", .integer(Int(queuedMessages))),
            JSONMember("queuedBytes", .integer(Int(clamping: queuedBytes))),
        ]
        if isStored {
            members.append(
                JSONMember("sessionExpiryInterval", .integer(Int(expirySeconds))))
            if !isOnline { members += .time("expiresAt", expiresAt) }
        }
        return members
    }
}

extension AdminConnection {
    func members(_ owner: AdminSession.Owner) -> [JSONMember] {
        let protocolVersion =
            switch version {
            case .v31: "3.1"
            case .v311: "3.1.1"
            case .v5: "5.0"
            }
        return [
            JSONMember("peer", .text(peer)), JSONMember("listener", .text(listener)),
            JSONMember("protocolVersion", .text(protocolVersion)),
            JSONMember("webSocket", .flag(isWebSocket)),
            JSONMember("keepAlive", .integer(Int(keepAlive))),
            JSONMember("connectedAt", .integer(Int(clamping: connectedAt))),
            JSONMember("inFlight", .integer(Int(inFlight))),
            JSONMember("receiveMaximum", .integer(Int(receiveMaximum))),
            JSONMember("node", .integer(Int(clamping: owner.address.node.rawValue))),
            JSONMember("loop", .integer(Int(owner.address.worker.rawValue))),
        ]
    }
}

extension [JSONMember] {
    mutating func set(_ name: String, _ value: JSONValue) {
        if let index = firstIndex(where: { $0.name == name }) { self[index].value = value }
    }
}
