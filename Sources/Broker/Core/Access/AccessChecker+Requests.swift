import Base
import Policy

/// The requests to authenticators and authorizers that connections wait for.
extension AccessChecker {
    /// Whether changed rules have not reached every session yet.
    var isReauthorizing: Bool { authorizations.isReauthorizing }

    /// For the next request. It is cancelled if its connection closes.
    var nextCancellation: Cancellation { authorizations.requests.next }

    /// Records that the request that carried `nextCancellation` has no result yet.
    func beginRequest(of session: SessionHandle) { authorizations.requests.wait(session.index) }

    func endRequest(of session: SessionHandle) { authorizations.requests.end(session.index) }

    /// Returns the authorization if this was its last verdict.
    func record(_ verdict: AccessVerdict, token: UInt64) -> PendingAuthorization? {
        authorizations.complete(token: token, verdict, &services.timers)
    }

    /// Fails the actions that have no verdict yet. Returns nil if the authorization has finished.
    func timeOut(_ number: UInt64) -> PendingAuthorization? { authorizations.timeOut(number) }

    func expireLogin(of session: SessionHandle, inMilliseconds remaining: UInt64) {
        authorizations.expiries.schedule(
            session.index, token: session.token, inMilliseconds: remaining, &services.timers,
            now: services.now)
    }

    /// Called when a connection ends.
    func leave(_ session: SessionHandle) {
        authorizations.expiries.cancel(session.index, &services.timers)
        endRequest(of: session)
    }
}
