import Base
import Inbox

/// Shorthands for finding a session and for referring to it.
extension Worker {
    /// Calls `body` unless the session has been removed or is closing.
    func withSession(
        _ ref: SessionRef, _ body: (UnsafeMutablePointer<Session>, Int32) -> Void
    ) {
        guard let session = sessions.find(ref) else { return }
        body(session, ref.index)
    }

    func find(_ ref: SessionRef) -> UnsafeMutablePointer<Session>? { sessions.find(ref) }

    func coldState(_ session: UnsafeMutablePointer<Session>) -> SessionColdState {
        sessions.coldState(session)
    }

    func ref(_ session: UnsafeMutablePointer<Session>, _ index: Int32) -> SessionRef {
        SessionRef(index: index, generation: session.pointee.generation)
    }

    /// Returns the `SessionRef` as one number, for timers and for messages to other workers.
    func connectionToken(_ session: UnsafeMutablePointer<Session>, _ index: Int32) -> UInt64 {
        UInt64(UInt32(bitPattern: index)) << 32 | UInt64(session.pointee.generation)
    }

    func sessionRef(ofToken token: UInt64) -> SessionRef {
        SessionRef(
            index: Int32(truncatingIfNeeded: token >> 32),
            generation: UInt32(truncatingIfNeeded: token))
    }

    func sessionName(_ session: UnsafeMutablePointer<Session>) -> SessionName {
        SessionName(
            tenant: tenants.name(of: session.pointee.tenant), clientID: session.pointee.clientID)
    }
}
