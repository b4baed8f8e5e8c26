import Admin
import Base
import NodeAPI

/// Reads a session and its subscriptions, from its range or from the worker of its connection.
extension AdminClient {
    /// Returns nil if there is no such session.
    func session(_ name: AdminSessionName, within limit: Duration? = nil) async throws(Problem)
        -> AdminSession?
    {
        let result = await result(within: limit) { $0.session(name, $1) }
        if result.failure == .notFound { return nil }
        return try result.mapError { Problem($0) }.get()
    }

    /// Reads a part of a list, in which each session has all its selected subscriptions. A range or
    /// a worker lists only `AdminLimits.pageMax` for a session, so the rest is read afterwards. The
    /// part ends once such long lists have `DataLimits.subscriptionsPerPage` together.
    func completePart(
        of list: AdminList, read: (AdminList) async throws(Problem) -> AdminSessionPage
    ) async throws(Problem) -> AdminSessionPage {
        func isCut(_ one: AdminSession) -> Bool { one.subscriptions.count >= AdminLimits.pageMax }
        var (list, part, room) = (list, try await read(list), DataLimits.subscriptionsPerPage)
        list.limit =
            part.sessions.prefix { session in
                defer { if isCut(session) { room -= Int(session.subscriptionCount) } }
                return room > 0
            }.count
        // Only the range or the worker can give the cursor behind an earlier session.
        if list.limit < part.sessions.count { part = try await read(list) }
        for (index, session) in part.sessions.enumerated().reversed() where isCut(session) {
            let name = AdminSessionName(tenant: list.tenant, clientID: session.clientID)
            guard let all = try await subscriptions(of: session, name) else {
                part.sessions.remove(at: index)
                continue
            }
            part.sessions[index].subscriptions = all.filter {
                list.search.selector?.selects($0.filter) != false
            }
        }
        return part
    }

    /// Returns nil if the session has ended.
    func subscriptions(of session: AdminSession, _ name: AdminSessionName, atMost most: Int = .max)
        async throws(Problem) -> [AdminSubscription]?
    {
        var found: [AdminSubscription] = []
        while found.count < most {
            let result = await subscriptions(of: session, name, skip: found.count)
            if result.failure == .notFound || result.failure == .moved { return nil }
            let (page, hasMore) = try result.mapError { Problem($0) }.get()
            found += page.prefix(most - found.count)
            if !hasMore || page.isEmpty { break }
        }
        return found
    }

    /// A page of subscriptions. The range has those of a persistent session, and the worker of its
    /// connection those of a clean one.
    func subscriptions(of session: AdminSession, _ name: AdminSessionName, skip: Int) async
        -> Result<AdminSubscriptionPage, AdminFailure>
    {
        let skip = UInt32(skip)
        guard !session.isStored, let owner = session.owner else {
            return await result { $0.subscriptions(name, skip: skip, $1) }
        }
        let connection = AdminConnectionName(session: name, token: owner.token)
        let response = await ask(
            .connectionSubscriptions(connection, skip: skip), .address(owner.address))
        if case .refused(let failure) = response { return .failure(failure) }
        guard case .subscriptionPage(let items, let hasMore) = response else {
            return .failure(.unavailable)
        }
        return .success((items, hasMore))
    }

    /// Adds a subscription to a persistent session.
    func subscribe(_ name: AdminSessionName, _ wanted: AdminSubscription) async throws(Problem)
        -> AdminGrant
    {
        try await result { $0.subscribe(name, wanted, $1) }
            .mapError { Problem($0, changing: name.subject) }.get()
    }
}
