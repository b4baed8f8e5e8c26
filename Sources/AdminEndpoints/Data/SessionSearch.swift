import APIModel
import Admin
import Base
import NodeAPI
import Policy

/// Finds the sessions of a tenant in the whole cluster, one page at a time.
///
/// Persistent sessions come first, from the ranges, and then the transient sessions of each node in
/// turn. A search by address or certificate visits only the nodes, because the ranges know neither.
struct SessionSearch: Sendable {
    static let parameters =
        "tenant&prefix&online&user&address&node&filter&topic&limit&cursor&client&details&allTenants"
        + "&certificate&certificateExpiresWithinSeconds"

    var list: AdminList
    var start: PageCursor
    /// If it is known, the search skips the nodes and ranges where the tenant has nothing.
    var usage: ActiveTenants.Usage?
    private let client: AdminClient

    /// Reads the conditions, the limit and the cursor from the query string.
    init(_ request: AdminRequest) async throws(Problem) {
        list = AdminList(tenant: try request.tenant())
        let reference = request.query("node").map { NodeReference($0) }
        let node = try await reference?.resolve(request.client, code: "queryInvalid")
        try list.select(
            prefix: request.query("client") ?? request.query("prefix"), user: request.query("user"),
            address: request.query("address"), node: node, code: "queryInvalid")
        list.search.isExactID = request.query("client") != nil
        if list.search.isExactID, request.query("prefix") != nil {
            throw .badRequest("queryInvalid", "'client' and 'prefix' are mutually exclusive")
        }
        if let online = try request.flag("online") { list.presence = online ? .online : .offline }
        try list.select(filter: request.query("filter"), topic: request.query("topic"))
        if let seconds = try request.number("certificateExpiresWithinSeconds", 0...Int(UInt32.max))
        {
            list.search.certificateEnd = request.wallTime.advanced(bySeconds: UInt64(seconds))
        }
        if let text = request.query("certificate") {
            list.search.certificate = try await Self.fingerprint(text, request.client).bytes
        }
        list.limit = try request.limit()
        start = try PageCursor(request.query("cursor"))
        client = request.client
    }

    private static func fingerprint(_ text: String, _ client: AdminClient) async throws(Problem)
        -> CertificateFingerprint
    {
        guard let fingerprint = CertificateFingerprint(text) else {
            throw .badRequest(
                "queryInvalid", "'certificate' must be " + CertificateFingerprint.form)
        }
        guard try await client.activeVersion().searchesByCertificate else {
            throw .badRequest(
                "queryInvalid",
                "'certificate' needs a finished upgrade; run 'apus ctl cluster finalize'")
        }
        return fingerprint
    }

    /// The cursor is nil after the last page.
    func page() async throws(Problem) -> (sessions: [AdminSession], cursor: PageCursor?) {
        var cursor: PageCursor? = start
        var found: [AdminSession] = []
        var subscriptions = 0
        for _ in 0..<AdminLimits.queriesPerPage {
            guard let position = cursor, found.count < list.limit,
                subscriptions < DataLimits.subscriptionsPerPage
            else { break }
            var rest = list
            rest.cursor = position.inner
            rest.limit -= found.count
            let part = try await client.completePart(of: rest) { list throws(Problem) in
                try await self.part(of: list, on: position.node)
            }
            found += part.sessions
            subscriptions += part.sessions.reduce(0) { $0 + $1.subscriptions.count }
            if !part.cursor.isEmpty {
                cursor = PageCursor(node: position.node, inner: part.cursor)
            } else if list.presence == .offline {
                cursor = nil
            } else if let usage {
                let later = usage.nodes.filter { node in position.node.map { $0 < node } ?? true }
                cursor = later.min().map { PageCursor(node: $0, inner: []) }
            } else {
                cursor = try await client.cursor(after: position.node, list.search)
            }
        }
        return (found, cursor)
    }

    private func part(of list: AdminList, on node: NodeID?) async throws(Problem)
        -> AdminSessionPage
    {
        guard let node else {
            let isNeeded = !list.search.needsConnection && usage?.hasPersistentSessions != false
            return isNeeded ? try await stored(list) : AdminSessionPage()
        }
        let response = try await client.askWorker(
            .connectedSessions(list), of: node, cursor: list.cursor)
        guard let response else { return AdminSessionPage() }
        guard case .sessionPage(var page) = response else { throw Problem(.unavailable) }
        if page.sessions.contains(where: \.isStored) {
            page.sessions = try await client.map(page.sessions, completed).compactMap { $0 }
        }
        return page
    }

    private func stored(_ list: AdminList) async throws(Problem) -> AdminSessionPage {
        try await client.call { $0.storedSessions(list, $1) }
    }

    /// Replaces a worker's view of a persistent session with the record in its range. Returns nil
    /// if that record does not meet the conditions.
    @Sendable
    private func completed(_ session: AdminSession) async throws(Problem) -> AdminSession? {
        guard session.isStored else { return session }
        var list = list
        list.pattern = session.clientID
        list.search.isExactID = true
        return try await stored(list).sessions.first
    }
}

extension AdminList {
    /// Sets the conditions on clients. `code` is the error code for an invalid one.
    mutating func select(
        prefix: String?, user: String?, address: String?, node: NodeID?, code: String
    ) throws(Problem) {
        for (name, text) in [("prefix", prefix), ("user", user)]
        where (text?.utf8.count ?? 0) > UInt16.max {
            throw .badRequest(code, "'\(name)' is too long")
        }
        pattern = Array((prefix ?? "").utf8)
        search.user = user.map { Array($0.utf8) }
        search.node = node
        guard let address else { return }
        guard let network = IPNetwork(address) else {
            throw .badRequest(
                code, "'address' must be an IP address or a network such as 10.1.0.0/16")
        }
        search.network = network
    }

    fileprivate mutating func select(filter: String?, topic: String?) throws(Problem) {
        guard filter == nil || topic == nil else {
            throw .badRequest("queryInvalid", "'filter' and 'topic' are mutually exclusive")
        }
        if let filter, !search.requireSubscription(filter: Array(filter.utf8)) {
            throw Problem(.filterInvalid)
        }
        if let topic, !search.requireSubscription(topic: Array(topic.utf8)) {
            throw Problem(
                .unprocessableContent, "topicInvalid",
                "'topic' must be a topic without wildcards; use 'filter' for a topic filter")
        }
    }
}
