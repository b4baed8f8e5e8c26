import Base
import Policy

/// Disconnects a client when the token or the callback's grant with which it logged in expires.
extension Worker {
    /// Called when a session becomes live.
    func armLoginExpiry(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        guard let expiry = session.pointee.access?.identity.login?.grant?.expiry else { return }
        let remaining = expiry > wallTime ? expiry.milliseconds - wallTime.milliseconds : 0
        let token = connectionToken(session, index)
        authorizations.expiries.schedule(
            index, token: token, inMilliseconds: remaining, &timers, now: now)
    }

    /// D07. The client keeps its permissions, so its will is published.
    func loginExpiryTimerFired(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        guard session.pointee.phase == .live,
            let expiry = session.pointee.access?.identity.login?.grant?.expiry
        else { return }
        guard expiry <= wallTime else { return armLoginExpiry(session, index) }
        disconnect(
            session, index, .notAuthorized, .disconnect(.kicked(kicker: "login expiry")),
            because: EventCause("the login has expired; connect again with new credentials"))
    }
}
