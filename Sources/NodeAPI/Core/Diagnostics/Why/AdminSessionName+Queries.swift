import Base
import Inbox
import Policy

/// Reads what only its range knows about an offline session.
extension AdminSessionName {
    package var loginRequest: NodeRequest { request(InboxQuery.login) }
    package var replaysRequest: NodeRequest { request(InboxQuery.replays) }

    private func request(_ query: (SessionName) -> InboxQuery) -> NodeRequest {
        let session = SessionName(tenant: tenant.bytes, clientID: clientID)
        return .connector(ConnectorRequest(self, .query(query(session).encoded)))
    }

    package func replays(in response: AdminResponse) -> [ParsedTopic] {
        guard case .bytes(let bytes) = response else { return [] }
        let replays = StoredReplay.decodeList(bytes) ?? []
        return replays.compactMap { ParsedTopic(replay: $0.subscription.filter) }
    }

    /// Nil if the login is not known.
    package func login(in response: AdminResponse, user: [UInt8]) -> SessionLogin? {
        guard case .bytes(let bytes) = response else { return nil }
        return InboxQuery.login(in: bytes)?.withRawSpan {
            try? SessionLogin(
                $0, tenant: tenant, clientID: String(decoding: clientID, as: UTF8.self),
                user: String(decoding: user, as: UTF8.self))
        }
    }
}
