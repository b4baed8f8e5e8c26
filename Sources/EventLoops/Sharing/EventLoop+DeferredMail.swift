import Base

extension EventLoop {
    /// A worker's pause ends this many nanoseconds before the cluster loop takes its mail.
    private static var deferralMargin: Int { 150_000 }

    /// Keeps other threads from waking the loop before `deadline`. Sockets, timers and a
    /// `WriteRing` still wake it, and every turn handles the mail that has arrived. Nil restores
    /// the wake-ups. A handler that uses this must call it at the end of every turn.
    package func deferMail(until deadline: Instant?) {
        handle.ignoresWakes = deadline != nil
        guard let deadline else { return }
        requestTurn(by: deadline)
        fabric.loan.deferredUntil = deadline
    }

    /// The nanoseconds for which a worker pauses after a turn that produced only deferred mail.
    /// More such input is likely, and gains nothing from being read at once.
    func takeDeferralPause() -> Int {
        shared.pointee.sentOnlyMail = false
        let end = fabric.loan.deferredUntil
        guard end > now else { return 0 }
        let left = Int(clamping: end.nanoseconds(since: System.now)) - Self.deferralMargin
        return left < Gathering.pauseMin ? 0 : min(left, 2 * Int(options.gatherMax.nanoseconds))
    }
}
