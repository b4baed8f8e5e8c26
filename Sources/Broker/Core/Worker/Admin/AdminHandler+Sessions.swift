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

    func listStored(_ list: AdminList, _ ticket: UInt64) {
        guard let cursor = AdminCursor(list.cursor) else {
            return respond(ticket, .refused(.malformed))
        }
        let page = ListQuery(
            tenant: list.tenant.bytes, cursor: cursor.position, limit: UInt32(list.limit))
        let query = InboxQuery.search(page, list.criteria)
        let name = SessionName(tenant: page.tenant, clientID: list.pattern)
        let key = list.search.isExactID ? InboxKeys.routingKey(name) : cursor.position
        let task = AdminTask(ticket: ticket, step: .storedSessions)
        if !services.sendQuery(.inbox, key, .admin(task), query.encoded) {
            respond(ticket, .refused(.busy))
        }
    }

    func storedListed(_ ticket: UInt64, _ result: RawSpan) {
        guard let response = SearchResponse.decode(result.array) else {
            return respond(ticket, .refused(.unavailable))
        }
        var page = AdminSessionPage()
        for match in response.matches {
            var session = AdminSession(match.summary, services.clock)
            session.subscriptions = match.subscriptions.map(AdminSubscription.init)
            page.sessions.append(session)
        }
        if !response.cursor.isEmpty {
            page.cursor = AdminCursor(position: response.cursor).encoded
        }
        respond(ticket, .sessionPage(page))
    }

    // MARK: One session

    func recordShown(_ name: AdminSessionName, _ ticket: UInt64, _ result: RawSpan) {
        let summary = SessionSummary.decode(result.array)
        var record = summary.flatMap { $0.isStored ? AdminSession($0, services.clock) : nil }
        // Of a clean session, the range knows only the will.
        if record == nil, let summary, summary.isAttached, summary.hasWill {
            record = AdminSession(clientID: name.clientID)
            record?.hasWill = true
        }
        queryInbox(
            .owner(name.inboxName), name,
            AdminTask(ticket: ticket, step: .owner(record, clientID: name.clientID)))
    }

    func ownerShown(
        _ record: AdminSession?, _ clientID: [UInt8], _ ticket: UInt64, _ result: RawSpan
    ) {
        var session = record ?? AdminSession(clientID: clientID)
        if let owner = OwnerResponse.decode(result.array) {
            session.isOnline = true
            session.owner = AdminSession.Owner(address: owner.address, token: owner.connectionToken)
            session.node = owner.address.node
            session.offlineSince = 0
            if !session.isStored { session.user = owner.principal }
        } else if !session.isStored {
            return respond(ticket, .refused(.notFound))
        }
        respond(ticket, .session(session))
    }

    func subscriptionsShown(_ ticket: UInt64, _ result: RawSpan) {
        guard let response = SubscriptionsResponse.decode(result.array) else {
            return respond(ticket, .refused(.notFound))
        }
        let items = response.subscriptions.map(AdminSubscription.init)
        respond(ticket, .subscriptionPage(items, hasMore: response.hasMore))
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

    // MARK: Deleting a session

    /// Proposes the deletion once the owner is known. If there is no persistent session, the
    /// response depends on whether there was an owner.
    func proposeTerminate(
        _ name: AdminSessionName, _ publishesWill: Bool, _ ticket: UInt64, _ result: RawSpan
    ) {
        let task = AdminTask(
            ticket: ticket,
            step: .terminate(name, owner: OwnerResponse.decode(result.array)))
        let command = InboxCommand.terminate(
            TerminateCommand(session: name.inboxName, publishesWill: publishesWill))
        let key = InboxKeys.routingKey(name.inboxName)
        if !services.propose(.inbox, key, .admin(task), { command.encode(into: &$0) }) {
            respond(ticket, .refused(.busy))
        }
    }

    /// Completes the deletion. The leader tells the owner to disconnect when it applies the
    /// command. If the range had no leader at that moment, no such message was sent, so this worker
    /// sends one too.
    func terminated(
        _ name: AdminSessionName, _ owner: OwnerResponse?, _ ticket: UInt64, _ result: RawSpan
    ) {
        if let owner {
            let message = OwnerEvictMessage(
                session: name.inboxName, ownerEpoch: owner.ownerEpoch,
                connectionToken: owner.connectionToken, reason: .terminated)
            services.sendBuffer.send(.ownerEvict, to: owner.address) { message.encode(into: &$0) }
        }
        let isDone = owner != nil || InboxResult.status(of: result.array) == .ok
        respond(ticket, isDone ? .done : .refused(.notFound))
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
    }
}
