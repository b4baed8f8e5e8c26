import Base
import Dist
import Inbox
import MQTT
import NodeAPI

/// Admin requests that list, show and delete sessions.
///
/// Persistent sessions are listed by their ranges, and connected transient sessions by the workers
/// that serve them. The leader of a client ID's range knows which connection owns that ID.
extension AdminHandler {
    // MARK: Lists

    func storedSessions(_ list: AdminList, _ respond: @escaping Responder<AdminSessionPage>) {
        guard let cursor = AdminCursor(list.cursor) else { return respond(.failure(.malformed)) }
        let page = ListQuery(
            tenant: list.tenant.bytes, cursor: cursor.position, limit: UInt32(list.pageSize))
        let name = SessionName(tenant: page.tenant, clientID: list.pattern)
        let key = list.search.isExactID ? InboxKeys.routingKey(name) : cursor.position
        query(InboxQuery.search(page, list.criteria).encoded, at: key, respond) { [self] result in
            guard let response = SearchResponse.decode(result.array) else {
                return respond(.failure(.unavailable))
            }
            let sessions = response.matches.map { match in
                var session = AdminSession(match.summary, services.clock)
                session.subscriptions = match.subscriptions.map(AdminSubscription.init)
                return session
            }
            let next = AdminCursor.next(at: response.cursor)
            respond(.success(AdminSessionPage(sessions: sessions, cursor: next)))
        }
    }

    // MARK: One session

    /// Queries the range of a session that the caller has named.
    private func query<Value>(
        _ inboxQuery: InboxQuery, about name: AdminSessionName,
        _ respond: @escaping Responder<Value>, then next: @escaping ([UInt8]) -> Void
    ) {
        guard !name.isHidden else { return respond(.failure(.malformed)) }
        let key = InboxKeys.routingKey(name.inboxName)
        query(inboxQuery.encoded, at: key, respond) { next($0.array) }
    }

    func session(_ name: AdminSessionName, _ respond: @escaping Responder<AdminSession>) {
        query(.show(name.inboxName), about: name, respond) { [self] record in
            var session = AdminSession(clientID: name.clientID)
            if let summary = SessionSummary.decode(record) {
                // Of a clean session, the range knows only the will.
                session.hasWill = summary.isAttached && summary.hasWill
                if summary.isStored { session = AdminSession(summary, services.clock) }
            }
            query(.owner(name.inboxName), about: name, respond) { result in
                guard let owner = OwnerResponse.decode(result) else {
                    return respond(session.isStored ? .success(session) : .failure(.notFound))
                }
                session.isOnline = true
                session.owner = .init(address: owner.address, token: owner.connectionToken)
                session.node = owner.address.node
                session.offlineSince = 0
                if !session.isStored { session.user = owner.principal }
                respond(.success(session))
            }
        }
    }

    func subscriptions(
        _ name: AdminSessionName, skip: UInt32,
        _ respond: @escaping Responder<AdminSubscriptionPage>
    ) {
        query(.subscriptions(name.inboxName, skip: skip), about: name, respond) { result in
            guard let response = SubscriptionsResponse.decode(result) else {
                return respond(.failure(.notFound))
            }
            let items = response.subscriptions.map(AdminSubscription.init)
            respond(.success((items, response.hasMore)))
        }
    }

    func terminate(
        _ name: AdminSessionName, publishesWill: Bool, _ respond: @escaping Responder<Void>
    ) {
        let session = name.inboxName
        let command = InboxCommand.terminate(
            TerminateCommand(session: session, publishesWill: publishesWill))
        query(.owner(session), about: name, respond) { [self] shown in
            propose(command.encoded, at: InboxKeys.routingKey(session), respond) { [self] result in
                guard let owner = OwnerResponse.decode(shown) else {
                    let wasStored = InboxResult.status(of: result.array) == .ok
                    return respond(wasStored ? .success(()) : .failure(.notFound))
                }
                // The leader tells the owner to disconnect when it applies the command. If the
                // range had no leader at that moment, it sent nothing, so this worker does it too.
                let message = OwnerEvictMessage(
                    session: session, ownerEpoch: owner.ownerEpoch,
                    connectionToken: owner.connectionToken, reason: .terminated)
                services.sendBuffer.send(.ownerEvict, to: owner.address) {
                    message.encode(into: &$0)
                }
                respond(.success(()))
            }
        }
    }

    // MARK: Connections

    /// Calls `body` with the session if the named connection still exists. Otherwise fails the
    /// request with `moved`.
    func withConnection(
        _ name: AdminConnectionName, _ ticket: UInt64, _ body: (SessionHandle) -> Void
    ) {
        let ref = SessionRef(token: name.token)
        guard let session = services.find(ref), session.pointee.phase == .live,
            session.pointee.clientID == name.session.clientID,
            services.tenants.name(of: session.pointee.tenant) == name.session.tenant.bytes
        else { return respond(ticket, .refused(.moved)) }
        body(session)
    }

    func describe(_ session: SessionHandle) -> AdminConnection {
        let outside = services.port.describe(
            session.pointee.connection, listener: session.pointee.listener)
        var connection = AdminConnection()
        connection.peer = session.pointee.cold?.peer?.text ?? outside.peer
        connection.listener = outside.listener
        connection.isWebSocket = outside.isWebSocket
        connection.version = session.pointee.windows.version
        connection.keepAlive = session.pointee.keepAlive
        connection.connectedAt = UInt64(session.pointee.connectedAtSeconds) * 1_000
        connection.inFlight = UInt32(session.pointee.windows.outbound.inFlight)
        connection.queuedMessages = UInt32(session.pointee.windows.queue.count)
        connection.subscriptionCount = UInt32(
            session.pointee.filters.count + replays(of: session).count)
        connection.receiveMaximum = session.pointee.windows.receiveMaximum
        connection.mountPoint = services.sessions.mounts[session]?.prefix ?? []
        connection.certificate = services.certificate(of: session)
        return connection
    }

    /// Those of a clean session. The range of a persistent session lists its replays.
    func replays(of session: SessionHandle) -> [AdminSubscription] {
        guard !session.pointee.windows.isStored else { return [] }
        return worker.subscriptionHandler.streams?.adminSubscriptions(of: session.ref) ?? []
    }

    /// The replays follow the last page of ordinary subscriptions.
    func subscriptionPage(_ session: SessionHandle, skip: Int) -> AdminResponse {
        let total = session.pointee.filters.count
        let slots = session.pointee.filters.page(
            from: min(skip, total), limit: NodeRequestLimits.pageMax)
        let items = slots.compactMap { slot -> AdminSubscription? in
            guard let filter = services.filters.filter(slot: slot),
                let subscriber = services.filters.subscriber(session: session.index, slot: slot)
            else { return nil }
            return AdminSubscription(
                filter: [UInt8](filter.filter),
                options: SubscriptionOptions(rawValue: subscriber.options),
                subscriptionID: subscriber.subscriptionID)
        }
        let hasMore = total - skip > NodeRequestLimits.pageMax
        let rest = hasMore ? [] : Array(replays(of: session).dropFirst(max(skip - total, 0)))
        return .subscriptionPage(items + rest, hasMore: hasMore)
    }
}

extension AdminSubscription {
    init(_ stored: StoredSubscription) {
        self.init(
            filter: stored.filter, options: SubscriptionOptions(rawValue: stored.options),
            subscriptionID: stored.subscriptionID)
    }
}

extension AdminSession {
    init(_ summary: SessionSummary, _ clock: TurnClock) {
        self.init(clientID: summary.clientID)
        user = summary.principal
        mountPoint = summary.mountPoint
        isStored = summary.isStored
        isOnline = summary.isAttached
        expirySeconds = summary.expirySeconds
        expiresAt = clock.shown(summary.expiresAt)
        node = summary.owner?.node
        offlineSince = clock.shown(summary.offlineSince)
        hasWill = summary.hasWill
        subscriptionCount = summary.subscriptionCount
        queuedMessages = summary.queuedMessages
        queuedBytes = summary.queuedBytes
        setAsideMessages = summary.setAsideMessages
        setAsideBytes = summary.setAsideBytes
    }
}
