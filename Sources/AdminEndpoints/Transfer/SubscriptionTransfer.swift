import APIModel
import Admin
import Base
import MQTT
import NodeAPI
import Policy

/// Endpoints that export the subscriptions of persistent sessions, and import them. An import
/// creates the sessions whose clients have not connected yet.
enum SubscriptionTransfer {
    static let routes = [
        Route("GET /api/v1/export/subscriptions?tenant&limit&cursor", .viewer, .tenant, export),
        Route("POST /api/v1/import/subscriptions?tenant", .operator, .tenant, importAll),
    ]

    /// The checked items of one client.
    private struct Wanted {
        let name: AdminSessionName
        let user: [UInt8]
        let expirySeconds: UInt32
        var subscriptions: [AdminSubscription] = []

        var subject: String { "client '\(name.clientID.text)'" }

        init(_ item: SessionSubscriptionBody, in tenant: TenantName) throws(Problem) {
            name = AdminSessionName(tenant: tenant, clientID: Array(item.clientID.utf8))
            user = Array(item.user.utf8)
            guard (1...0xFFFF).contains(name.clientID.count), !name.clientID.contains(0) else {
                throw .member("clientID", "1 to 65535 bytes without U+0000")
            }
            guard user.count <= StoredLimits.nameBytesMax else {
                throw .member("user", "at most \(StoredLimits.nameBytesMax) bytes")
            }
            guard !item.subscription.filter.isEmpty else { throw .missing("filter") }
            expirySeconds = UInt32(
                try item.sessionExpiryInterval.checked("sessionExpiryInterval", 1...0xFFFF_FFFF)
                    ?? 0)
        }
    }

    /// A page is the response of one range, with the subscriptions that it has cut off.
    private static func export(_ request: AdminRequest) async throws(Problem) -> Output<
        Page<SessionSubscriptionBody>
    > {
        var list = AdminList(tenant: try request.tenant())
        list.limit = try request.limit()
        list.cursor = try PageCursor(request.query("cursor")).inner
        list.search.listsSubscriptions = true
        list.search.requireSubscription()
        let page = try await request.client.completePart(of: list) { list throws(Problem) in
            try await request.client.call { $0.storedSessions(list, $1) }
        }
        var items: [SessionSubscriptionBody] = []
        // A replay has a position, and only a client can start one.
        let hasReplays =
            request.configurationStore.snapshot.count(of: .stream, in: .only(list.tenant)) > 0
        for session in page.sessions where session.expirySeconds > 0 {
            items += session.subscriptions
                .filter { !hasReplays || ParsedTopic(replay: $0.filter) == nil }
                .map { SessionSubscriptionBody($0, of: session) }
        }
        return .json(Page(items, cursor: PageCursor(next: page.cursor)?.text))
    }

    private static func importAll(_ request: AdminRequest, _ input: Input<SubscriptionImportBody>)
        async throws(Problem) -> Output<ImportOutcomeBody>
    {
        let tenant = try request.tenant()
        let client = request.client
        let items = try input.decode().subscriptions
        try Problem.checkImportSize("subscriptions", items.count)
        var sessions: [Wanted] = []
        var places: [[UInt8]: Int] = [:]
        for (index, item) in items.enumerated() {
            do throws(Problem) {
                let wanted = try Wanted(item, in: tenant)
                let place = places[wanted.name.clientID] ?? sessions.count
                places[wanted.name.clientID] = place
                if place == sessions.count { sessions.append(wanted) }
                guard sessions[place].user == wanted.user else {
                    throw .member("user", "the same for all subscriptions of a client")
                }
                let subscription = try AdminSubscription(
                    item.subscription, defaultQoS: .atLeastOnce)
                sessions[place].subscriptions.append(subscription)
            } catch {
                throw error.about("subscriptions", index)
            }
        }
        request.audit.describe("\(items.count) subscriptions of \(sessions.count) sessions")
        var (outcomes, rest) = ([ImportOutcome](), sessions[...])
        // Sessions that are prepared together do not count for each other.
        let hasQuota =
            request.configurationStore.tenants.settings(for: tenant).totalPersistentSessions != 0
        while !rest.isEmpty {
            let part = Array(rest.prefix(hasQuota ? DataLimits.concurrency : client.window))
            rest = rest.dropFirst(part.count)
            var ready: [Wanted] = []
            for (wanted, problem) in zip(part, try await prepare(part, client)) {
                guard let problem else {
                    ready.append(wanted)
                    continue
                }
                let outcome = try ImportOutcome(problem, of: wanted.subject)
                outcomes += repeatElement(outcome, count: wanted.subscriptions.count)
            }
            outcomes += try await subscribe(ready, client)
        }
        return ImportOutcome.response(outcomes)
    }

    private static func subscribe(_ sessions: [Wanted], _ client: AdminClient) async throws(Problem)
        -> [ImportOutcome]
    {
        let all = sessions.flatMap { session in session.subscriptions.map { (session, $0) } }
        var outcomes: [ImportOutcome] = []
        while outcomes.count < all.count {
            // A repeated filter waits for its earlier occurrence, so that the last one counts.
            var seen: Set<[[UInt8]]> = []
            let part = Array(
                all[outcomes.count...].prefix {
                    seen.insert([$0.name.clientID, $1.filter]).inserted
                })
            let results = try await client.callEach(part) { $0.subscribe($1.0.name, $1.1, $2) }
            for ((session, subscription), result) in zip(part, results) {
                switch result {
                case .success(let grant): outcomes.append(grant.isNew ? .created : .replaced)
                case .failure(let failure):
                    let problem = Problem(failure, changing: session.name.subject)
                    let subject = "\(session.subject), filter '\(subscription.filter.text)'"
                    outcomes.append(try ImportOutcome(problem, of: subject))
                }
            }
        }
        return outcomes
    }

    /// Gives each user a persistent session with its client ID. Returns what has prevented that.
    private static func prepare(_ sessions: [Wanted], _ client: AdminClient) async throws(Problem)
        -> [Problem?]
    {
        let found = try await client.callEach(sessions) { $0.session($1.name, $2) }
        var problems = [Problem?](repeating: nil, count: sessions.count)
        var missing: [(position: Int, request: NodeRequest)] = []
        for (position, wanted) in sessions.enumerated() {
            do throws(Problem) {
                guard try needsPreparation(wanted, found[position]) else { continue }
                let preparation = SessionPreparation(
                    wanted.name, user: wanted.user, expirySeconds: wanted.expirySeconds)
                missing.append((position, .data(.prepare(preparation))))
            } catch {
                problems[position] = error
            }
        }
        for (one, response) in zip(
            missing, await client.askInOrder(missing.map { ($0.request, 0) }))
        {
            problems[one.position] = problem(in: response, to: one.request)
        }
        return problems
    }

    private static func needsPreparation(
        _ wanted: Wanted, _ found: Result<AdminSession, AdminFailure>
    ) throws(Problem) -> Bool {
        guard found.failure != .notFound else { return true }
        let session = try found.mapError { Problem($0) }.get()
        guard session.isStored else {
            throw Problem(.conflict, "conflict", "it is connected with a clean session")
        }
        guard session.user == wanted.user else {
            throw Problem(
                .conflict, "conflict", "its session belongs to the user '\(session.user.text)'")
        }
        // An earlier preparation may have failed between its two commands.
        let hasClient = session.owner.map { $0.token != SessionPreparation.connectionToken }
        return session.isOnline && hasClient != true
    }

    private static func problem(in response: AdminResponse, to request: NodeRequest) -> Problem? {
        if case .refused(let refusal) = response { return Problem(refusal, of: request) }
        guard case .bytes(let result) = response else { return Problem(.unavailable) }
        guard let failure = SessionPreparation.failure(in: result) else { return nil }
        return failure == .busy
            ? Problem(.conflict, "conflict", "its session has just begun or ended; retry")
            : .quota(
                "the tenant allows no further persistent session (TotalPersistentSessions, "
                    + "TotalPersistentSessionSpaceBytes or MaxSessionExpirySeconds)")
    }
}
