import Base
import Policy

/// Disconnects a client when the token or the callback's grant with which it logged in expires.
extension ConnectionHandler {
    /// Called when a session becomes live.
    func armLoginExpiry(_ session: SessionHandle) {
        guard let expiry = session.pointee.access?.identity.login?.grant?.expiry else { return }
        let remaining =
            expiry > services.wallTime ? expiry.milliseconds - services.wallTime.milliseconds : 0
        accessChecker.expireLogin(of: session, inMilliseconds: remaining)
    }

    /// D07. The client keeps its permissions, so its will is published.
    func loginExpiryTimerFired(_ session: SessionHandle) {
        guard session.pointee.phase == .live,
            let expiry = session.pointee.access?.identity.login?.grant?.expiry
        else { return }
        guard expiry <= services.wallTime else { return armLoginExpiry(session) }
        services.disconnect(
            session, .notAuthorized, .disconnect(.kicked(kicker: "login expiry")),
            because: .loginExpired)
    }
}
