import APIModel
import Admin
import Base
import MQTT
import NodeAPI
import Policy

/// Endpoints that search, show, disconnect and discard sessions.
enum SessionEndpoint {
    static let routes = [
        Route("GET /api/v1/sessions?\(SessionSearch.parameters)", .viewer, .tenant, list),
        Route("GET /api/v1/sessions/{clientID}?tenant", .viewer, .tenant, show),
        Route("DELETE /api/v1/sessions/{clientID}?tenant&discard&will", .operator, .tenant, end),
        Route("GET /api/v1/subscribers?\(SessionSearch.parameters)", .viewer, .tenant, subscribers),
    ]

    // MARK: Search

    static func list(_ request: AdminRequest) async throws(Problem) -> Output<
        ClusterPage<SessionBody>
    > {
        try await respond(SessionSearch(request), request) { body, _ in body }
    }

    /// Lists the sessions that have a selected subscription, each with those subscriptions.
    static func subscribers(_ request: AdminRequest) async throws(Problem) -> Output<
        ClusterPage<SubscriberBody>
    > {
        var search = try await SessionSearch(request)
        search.list.search.listsSubscriptions = true
        if request.query("filter") == nil, request.query("topic") == nil {
            search.list.search.requireSubscription()
        }
        return try await respond(search, request) { SubscriberBody($0, $1.subscriptions) }
    }

    private static func respond<Item>(
        _ search: SessionSearch, _ request: AdminRequest,
        _ item: (SessionBody, AdminSession) -> Item
    ) async throws(Problem) -> Output<ClusterPage<Item>> {
        let found: [(tenant: TenantName, session: AdminSession)]
        let cursor: PageCursor?
        var gaps: NodeGaps?
        if try request.wantsAllTenants() {
            var all = ClusterSessionSearch()
            try await all.run(search, request)
            (found, cursor, gaps) = (all.found, all.cursor, all.responses.gaps)
        } else {
            let page = try await search.page()
            (found, cursor) = (page.sessions.map { (search.list.tenant, $0) }, page.cursor)
        }
        let items = zip(try await bodies(found, request), found).map { item($0, $1.session) }
        return .json(ClusterPage(items, cursor: cursor?.text, gaps: gaps))
    }

    private static func bodies(
        _ found: [(tenant: TenantName, session: AdminSession)], _ request: AdminRequest
    ) async throws(Problem) -> [SessionBody] {
        let bodies = found.map { SessionBody($1, of: $0) }
        guard try request.flag("details") == true else { return bodies }
        // A node that does not respond must not delay the list for each of its clients.
        let client = request.client.limited(to: AdminClient.diagnosticTime)
        return try await client.map(Array(found.indices)) { index throws(Problem) -> SessionBody in
            let (tenant, session) = found[index]
            let name = AdminSessionName(tenant: tenant, clientID: session.clientID)
            var (body, owner) = (bodies[index], session.owner)
            if owner == nil, session.isOnline { owner = try? await find(name, client).owner }
            if let owner { await addConnection(name, owner, to: &body, client) }
            return body
        }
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
        try await client.call(about: name.subject) { $0.session(name, $1) }
    }

    static func show(_ request: AdminRequest) async throws(Problem) -> Output<SessionDetailBody> {
        let name = try name(request)
        let session = try await find(name, request.client)
        // The range knows the session even if the node of its connection does not respond.
        let subscriptions = try? await request.client.subscriptions(
            of: session, name, atMost: AdminLimits.pageMax)
        var summary = SessionBody(session, of: name.tenant)
        let client = request.client
        if let owner = session.owner { await addConnection(name, owner, to: &summary, client) }
        var body = SessionDetailBody(summary, subscriptions ?? [])
        guard let owner = session.owner else { return .json(body) }
        let connection = AdminConnectionName(session: name, token: owner.token)
        if case .traffic(let traffic) = await client.outcome(
            of: .traffic(connection), at: owner.address)
        {
            body.traffic = ConnectionTrafficBody(traffic)
        }
        if session.hasWill,
            case .will(let shown?) = await client.outcome(of: .will(connection), at: owner.address)
        {
            body.will = SessionDetailBody.Will(shown)
        }
        return .json(body)
    }

    /// The connection may have closed since the lookup. In that case its details are omitted.
    private static func addConnection(
        _ name: AdminSessionName, _ owner: AdminSession.Owner, to body: inout SessionBody,
        _ client: AdminClient
    ) async {
        let connection = AdminConnectionName(session: name, token: owner.token)
        let response = await client.ask(.connection(connection), .address(owner.address))
        if case .connection(let shown) = response { body.add(shown, owner) }
    }

    // MARK: Disconnect

    /// Disconnects the session's client. With `discard`, also deletes a persistent session.
    static func end(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        let name = try name(request)
        let publishesWill = try request.flag("will") ?? true
        if try request.flag("discard") == true {
            try await request.client.call(about: name.subject) {
                $0.terminate(name, publishesWill: publishesWill, $1)
            }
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
