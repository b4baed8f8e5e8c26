import Base
import RangeAPI

/// Starts and ends the expiry interval of an offline session.
///
/// After a power failure, the interval of a connected client begins at the next start. An orderly
/// stop must lose no more. The interval of a session that `wasClosedByStop` therefore begins again
/// after the next outage. That happens once, so that a client that never returns still expires.
extension InboxMachine {
    /// In milliseconds. An outage that ends so soon may be only the first step of stopping a
    /// cluster, so it does not use up the renewal.
    private static var briefOutageMax: UInt64 { 60_000 }

    func startExpiryInterval(_ index: Int32, isClosedByStop: Bool = false) {
        let session = sessions[index]
        let seconds = session.pointee.expirySeconds
        session.pointee.expiresAt = time.advanced(bySeconds: UInt64(seconds)).milliseconds
        session.pointee.wasClosedByStop = isClosedByStop && seconds != .max
    }

    /// Called after an outage. Returns whether the record has changed.
    func renewExpiryInterval(_ index: Int32, _ output: MachineOutput) -> Bool {
        let session = sessions[index]
        guard session.pointee.wasClosedByStop, let since = session.pointee.offlineSince else {
            return false
        }
        startExpiryInterval(index, isClosedByStop: time.milliseconds < since + Self.briefOutageMax)
        putMeta(index, output)
        return true
    }

    /// Ends a session whose deadline has passed. After an outage, the timer may fire before
    /// `renewExpiryInterval` is called. The caller writes the meta row.
    func settleDueSession(_ index: Int32, _ position: ApplyPosition, _ output: MachineOutput) {
        let session = sessions[index]
        let wasMissed = time.milliseconds > session.pointee.expiresAt + Self.missedAfter
        if session.pointee.wasClosedByStop, wasMissed { return startExpiryInterval(index) }
        if session.pointee.kind == .group { return settleDueGroup(index, position, output) }
        endSession(index, position, output, .sessionExpired)
    }
}
