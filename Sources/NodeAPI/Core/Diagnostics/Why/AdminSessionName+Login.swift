import Base
import Inbox
import Policy

/// Reads the last login of a persistent session, from `ClusterVersion.definitions`.
extension AdminSessionName {
    package var loginRequest: NodeRequest {
        let session = SessionName(tenant: tenant.bytes, clientID: clientID)
        return .connector(ConnectorRequest(self, .query(InboxQuery.login(session).encoded)))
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
