import Base
import Inbox
import KV

/// Shorthands for finding a session and for referring to it.
extension WorkerServices {
    /// Calls `body` unless the session has been removed or is closing.
    func withSession(_ ref: SessionRef, _ body: (SessionHandle) -> Void) {
        guard let session = sessions.find(ref) else { return }
        body(session)
    }

    func find(_ ref: SessionRef) -> SessionHandle? { sessions.find(ref) }

    func coldState(_ session: SessionHandle) -> SessionColdState {
        sessions.coldState(session)
    }

    func sessionName(_ session: SessionHandle) -> SessionName {
        SessionName(
            tenant: tenants.name(of: session.pointee.tenant), clientID: session.pointee.clientID)
    }

    /// The bucket of the session's rows in the inbox store. It needs no copy of the names.
    @inline(__always)
    func bucket(of session: SessionHandle) -> UInt16 {
        tenants.name(of: session.pointee.tenant).withUnsafeBytes {
            KeySchema.bucket(tenant: $0, id: session.pointee.names.clientID)
        }
    }
}
