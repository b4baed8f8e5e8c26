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
