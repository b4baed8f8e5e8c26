import Admin
import Base
import Inbox
import MQTT
import NodeAPI
import NodeServices
import Policy

/// Follows an imagined message from its publisher to one receiver, and collects the findings.
struct DeliveryPrediction {
    /// The most pages of shared groups that are searched for the members of one group.
    private static let groupPagesMax = 8
    private static let attemptsMax = 10
    private static let retryDelay = Duration.milliseconds(100)
    private static let lookupTime = Duration.seconds(5)

    private let query: WhyQuery
    private let client: AdminClient
    private let inspector: AccessInspector
    private let maySeeAllTenants: Bool
    private let hasExtendedTopics: Bool
    private let syntax: TopicSyntax
    private(set) var findings: [Finding] = []
    /// The subscription by which the receiver would get the message.
    private(set) var subscription: AdminSubscription?
    /// The receiver's session, if it has one.
    private(set) var session: AdminSession?

    init(_ query: WhyQuery, _ request: AdminRequest) {
        self.query = query
        client = request.client
        inspector = request.inspector
        maySeeAllTenants = request.caller.tenant == nil
        let store = request.configurationStore
        let settings = store.tenants.settings(for: query.receiver.tenant)
        hasExtendedTopics = settings.extendedTopics
        syntax = TopicSyntax(query.receiver.tenant, settings, store.snapshot)
    }

    /// A range without a quorum is a finding and not an error, because it is a reason for missing
    /// messages, and the recent drops can still be shown.
    mutating func run() async throws(Problem) {
        for _ in 0..<Self.attemptsMax {
            (findings, subscription, session) = ([], nil, nil)
            do { return try await predict() } catch {
                if error.code == "unavailable" || error.code == "unknown" {
                    return add(
                        "storeUnavailable", .mayPrevent,
                        "The session cannot be examined, because storage did not respond: it is "
                            + "overloaded or has lost its quorum. See 'apus ctl cluster status'.")
                }
                guard error.code == "moved" else { throw error }
            }
            // A range learns of a closed connection a moment after its worker.
            await client.pause(Self.retryDelay)
        }
        add(
            "connectionChanging", .mayPrevent,
            "The connection has just ended or keeps changing, perhaps because two clients use the "
                + "same ID. 'apus ctl trace' shows why connections end.")
    }

    private mutating func predict() async throws(Problem) {
        checkPrefixes([.delayed], of: [query.topic])
        if !query.topic.isEmpty { try await check(.none, query.receiver, nil, query.qos) }
        if let publisher = query.publisher { try await checkPublisher(publisher) }
        guard query.sink == nil else { return }
        guard let session = try await find(query.receiver) else {
            add(
                "noSession", .prevents,
                "Tenant '\(query.receiver.tenant)' has no session for client "
                    + "\(Self.quoted(query.receiver.clientID)). It is not connected, and it has no "
                    + "persistent session that would queue messages.")
            return try await searchOtherTenants(for: query.receiver)
        }
        self.session = session
        await describe(session)
        await describeMountPoint(of: session)
        guard !query.topic.isEmpty else { return }
        let all = try await subscriptions(of: session)
        checkPrefixes([.exclusive, .queue], of: all.map(\.filter))
        try await follow(SubscriptionMatch(all, topic: query.topic), session)
    }

    private mutating func checkPrefixes(_ prefixes: [TopicPrefix], of names: [[UInt8]]) {
        for prefix in prefixes
        where !hasExtendedTopics && names.contains(where: { TopicPrefix(of: $0) == prefix }) {
            add(
                "extendedTopicsOff", .none,
                "\(prefix.bytes.text) is an ordinary topic level, because the tenant has "
                    + "ExtendedTopics=false."
            )
        }
    }

    private mutating func add(_ code: String, _ effect: Finding.Effect, _ text: String) {
        findings.append(Finding(code, effect, text))
    }

    private static func quoted(_ name: [UInt8]) -> String { "'\(String(shortening: name))'" }

    // MARK: Sessions

    private func find(_ name: AdminSessionName) async throws(Problem) -> AdminSession? {
        try await client.session(name, within: Self.lookupTime)
    }

    private mutating func describe(_ session: AdminSession) async {
        let subject = "Client \(Self.quoted(session.clientID))"
        if let owner = session.owner {
            let kind = session.isStored ? "persistent" : "clean"
            let node = await name(of: owner.address.node)
            return add(
                "connected", .none,
                "\(subject) is connected to node \(node) with a \(kind) session.")
        }
        let end = WallTime(milliseconds: session.expiresAt).utcText
        let expiry = session.expiresAt == 0 ? "does not expire" : "expires at \(end)"
        add("offline", .none, "\(subject) is offline. Its persistent session \(expiry).")
    }

    private mutating func describeMountPoint(of session: AdminSession) async {
        var prefix = session.mountPoint
        if let owner = session.owner,
            case .connection(let shown) = await client.ask(
                .connection(AdminConnectionName(session: query.receiver, token: owner.token)),
                .address(owner.address), within: Self.lookupTime)
        {
            prefix = shown.mountPoint
        }
        guard !prefix.isEmpty else { return }
        let isOutside = !query.topic.isEmpty && !MountPoint(prefix).contains(query.topic)
        let text = "It has the mount point \(Self.quoted(prefix)), so "
        let setAside =
            session.setAsideMessages == 0
            ? ""
            : " Queued messages of an earlier prefix are set aside: \(session.setAsideMessages)."
        add(
            "mountPoint", isOutside ? .prevents : .none,
            text
                + (isOutside
                    ? "it gets only topics with that prefix, such as "
                        + "\(Self.quoted(prefix + query.topic))."
                    : "it sees its topics without that prefix.") + setAside)
    }

    /// Returns the node's ID if it has no name.
    private func name(of node: NodeID) async -> String {
        guard let nodes = try? await client.nodes(),
            let name = nodes.first(where: { $0.node == node })?.name, !name.isEmpty
        else { return "\(node.rawValue)" }
        return name
    }

    private mutating func checkPublisher(_ name: AdminSessionName) async throws(Problem) {
        let found = try await find(name)
        guard let session = found, session.owner != nil else {
            add(
                "publisherNotConnected", .none,
                "Publisher \(Self.quoted(name.clientID)) is not connected to tenant "
                    + "'\(name.tenant)', so its access rules were not checked.")
            // If the publisher has a session here, one in another tenant is a different client.
            if found == nil { try await searchOtherTenants(for: name) }
            return
        }
        try await check(.publisher, name, session, query.qos)
    }

    /// A key that is limited to a tenant must not learn what other tenants have.
    private mutating func searchOtherTenants(
        for name: AdminSessionName
    ) async throws(Problem) {
        guard maySeeAllTenants else { return }
        // After a restart, only the replicas know the tenants of offline sessions.
        let limit = AdminLimits.pageMax
        var tenants = Set(try await ActiveTenants(from: "", limit: limit, client).usage.keys)
        for case (_, .tenants(let names)) in try await client.askEveryWorker(.tenants).outcomes {
            tenants.formUnion(names)
        }
        let others = tenants.subtracting([name.tenant]).sorted { $0.text < $1.text }
        let owners = try await client.map(Array(others.prefix(limit))) {
            [client] tenant throws(Problem) -> String? in
            let other = AdminSessionName(tenant: tenant, clientID: name.clientID)
            let session = try? await client.session(other, within: Self.lookupTime)
            return session == nil ? nil : "'\(tenant)'"
        }.compactMap { $0 }
        guard !owners.isEmpty else { return }
        add(
            "otherTenant", .prevents,
            "Client \(Self.quoted(name.clientID)) has a session in tenant "
                + "\(owners.joined(separator: ", ")). Messages never pass from one tenant to "
                + "another. A user name such as acme/ann selects the tenant acme.")
    }

    /// Adds the findings of the worker that has the session's connection, or of any worker.
    private mutating func check(
        _ role: DeliveryCheck.Role, _ name: AdminSessionName, _ session: AdminSession?, _ qos: QoS,
        group: GroupSummary? = nil
    ) async throws(Problem) {
        var check = DeliveryCheck(
            role, name, topic: query.topic, qos: qos, payloadBytes: query.payloadBytes)
        check.token = session?.owner?.token
        if let session {
            check.storedMessages = Int(session.queuedMessages) - Int(session.setAsideMessages)
            check.storedBytes = Int(clamping: session.queuedBytes &- session.setAsideBytes)
        }
        if let group,
            TopicPrefix(of: group.name) == .share || group.queuedMessages > check.storedMessages
        {
            check.storedMessages = Int(group.queuedMessages)
            check.storedBytes = Int(clamping: group.queuedBytes)
        }
        let target = session?.owner.map { AdminGateway.Target.address($0.address) } ?? .any(0)
        guard
            case .diagnostic(let response) = try await client.queryOrThrow(
                .diagnostic(.check(check)), target),
            case .findings(let found) = response.outcome
        else { throw Problem(.unavailable) }
        findings += found
    }

    // MARK: Subscriptions

    /// Returns all subscriptions of the session, because a part of them could give a wrong verdict.
    private func subscriptions(of session: AdminSession) async throws(Problem)
        -> [AdminSubscription]
    {
        var found: [AdminSubscription] = []
        var bytes = 0
        while bytes < SubscriptionMatch.filterBytesMax {
            let result = await client.subscriptions(of: session, query.receiver, skip: found.count)
            let (page, hasMore) = try result.mapError { Problem($0 == .notFound ? .moved : $0) }
                .get()
            found += page
            bytes += page.reduce(0) { $0 + $1.filter.count }
            if !hasMore || page.isEmpty { return found }
        }
        throw Problem(
            .unprocessableContent, "tooManySubscriptions",
            "the session has too many subscriptions to examine; use GET /api/v1/subscribers")
    }

    private mutating func follow(
        _ match: SubscriptionMatch, _ session: AdminSession
    ) async throws(Problem) {
        let isOwn = query.publisher == query.receiver
        guard let chosen = match.best(isOwnMessage: isOwn) else {
            if let excluded = match.best(isOwnMessage: false) {
                return add(
                    "noLocal", .prevents,
                    "Its subscription \(Self.quoted(excluded.filter)) has the option No Local, "
                        + "which excludes the client's own messages.")
            }
            let position = findings.count
            try await check(.unsubscribed, query.receiver, session, query.qos)
            if session.owner == nil { try await checkStoredReplays(session) }
            guard !findings.contains(.replaying) else { return }
            let mismatch = Finding("noMatchingFilter", .prevents, match.mismatchText)
            return findings.insert(mismatch, at: position)
        }
        subscription = chosen
        let qos = min(query.qos, chosen.options.maximumQoS)
        let note =
            chosen.options.noLocal ? " It excludes the client's own messages (No Local)." : ""
        add(
            "subscribed", .none,
            "Its subscription \(Self.quoted(chosen.filter)) matches, and delivers the message with "
                + "QoS \(qos.rawValue).\(note)")
        guard SubscriptionMatch.isShared(chosen.filter) else {
            if session.owner == nil, try await isDeniedOffline(session, [.plain], qos) { return }
            return try await check(.subscriber, query.receiver, session, qos)
        }
        let group = await findGroup(chosen.filter)
        describe(group, isOnline: session.owner != nil)
        try await check(.groupMember, query.receiver, session, qos, group: group)
        guard chosen.filter.count < UInt16.max else { return }
        let queue = AdminSessionName(tenant: query.receiver.tenant, clientID: [0] + chosen.filter)
        try await check(.groupMember, queue, nil, qos)
    }

    private mutating func checkStoredReplays(_ session: AdminSession) async throws(Problem) {
        guard syntax.hasStreams else { return }
        let response = await client.ask(
            query.receiver.replaysRequest, .any(0), within: Self.lookupTime)
        let ways = query.receiver.replays(in: response)
            .filter { syntax.delivers(query.topic, to: $0) }.map(\.kind)
        guard !ways.isEmpty else { return }
        findings.append(.replaying)
        if try await isDeniedOffline(session, ways, query.qos) { return }
        add("queued", .delays, "The replay continues when the client reconnects.")
    }

    /// Applies this node's rules to the last login of an offline session, as its range does.
    private mutating func isDeniedOffline(
        _ session: AdminSession, _ ways: [ParsedTopic.Kind], _ qos: QoS
    ) async throws(Problem) -> Bool {
        guard inspector.hasRules else { return false }
        let response = await client.ask(
            query.receiver.loginRequest, .any(0), within: Self.lookupTime)
        guard let login = query.receiver.login(in: response, user: session.user),
            !login.client.isSuperuser
        else { return false }
        let trial = inspector.trial(of: login.client)
        for way in ways
        where trial.allows(.receive, ParsedTopic(query.topic, way), qos: qos.rawValue) {
            return false
        }
        add(
            "receiveDenied", .prevents,
            "The access rules do not let the client read this topic with its last login. "
                + "A message that is queued is checked again when the client returns.")
        return true
    }

    private mutating func describe(_ group: GroupSummary?, isOnline: Bool) {
        if isOnline, let group, group.members == 1 {
            return add(
                "sharedGroup", .none,
                "It is the only member of this shared group, whose queue holds "
                    + "\(group.queuedMessages) messages.")
        }
        var text = "The subscription is shared: each message goes to only one member of the group"
        text += isOnline ? ", which may be another client." : ", and connected members come first."
        if let group {
            text +=
                " The group has \(group.members) members, of which \(group.onlineMembers) are "
                + "connected, and \(group.queuedMessages) queued messages."
        }
        add("sharedGroup", .mayPrevent, text)
    }

    private func findGroup(_ name: [UInt8]) async -> GroupSummary? {
        var list = AdminList(tenant: query.receiver.tenant)
        list.limit = AdminLimits.pageMax
        for _ in 0..<Self.groupPagesMax {
            let result = await client.result { [list] in $0.groups(list, $1) }
            guard let (groups, cursor) = try? result.get() else { break }
            if let group = groups.first(where: { $0.name == name }) { return group }
            if cursor.isEmpty { break }
            list.cursor = cursor
        }
        return nil
    }
}
