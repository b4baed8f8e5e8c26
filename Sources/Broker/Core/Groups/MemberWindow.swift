/// Limits the unacknowledged messages of a clean member that has set no Receive Maximum. Further
/// messages go to other members, or wait in the group's queue, where new members find them.
///
/// The window starts at the credit of a declared group's member. It then is twice what the member
/// finishes between two credit timers, so it never limits the rate for long:
///
/// | the member | its window |
/// |---|---|
/// | is slow | holds about ten seconds of its work |
/// | is distant | triples with each round trip |
/// | acknowledges at intervals | has room for the largest batch after the first one |
/// | waits for a full batch | doubles with each timer while it waits for unusually long |
///
/// Part of a session's `ShareState`. It samples the outbound window only when it is asked, so that
/// acknowledgements cost nothing extra.
struct MemberWindow {
    /// The largest batch that a member can wait for. A member that hangs holds no more.
    private static var unconfirmedMax: Int { 1_024 }

    /// The size that waiting has earned since the last acknowledgement.
    private var unconfirmed = WorkerLimits.groupCreditMessages
    /// The consecutive timers that have found the window full, and nothing finished.
    private var waits = 0
    /// The waits that show no batch: twice those of the member's last slow job. A single timer
    /// shows no waiting time.
    private var usualWaits = 1
    /// The number of messages that the connection had finished at the last timer.
    private var sample: UInt64
    /// The messages finished in the last two periods that had any. A timer may divide a batch.
    private var last = 0
    private var beforeLast = 0

    init(_ session: SessionHandle) { sample = Self.finishedTotal(session) }

    private static func finishedTotal(_ session: SessionHandle) -> UInt64 {
        session.pointee.windows.outbound.next - UInt64(session.pointee.windows.outbound.inFlight)
    }

    private func finished(_ session: SessionHandle) -> Int {
        Int(max(Self.finishedTotal(session), sample) - sample)
    }

    /// Nil if the session has no such window.
    func size(_ session: SessionHandle) -> Int? {
        guard !session.pointee.windows.isStored, session.pointee.agreed.clientReceiveMaximum == .max
        else { return nil }
        let current = finished(session)
        let isBatch = waits > 0 && current >= WorkerLimits.groupCreditMessages
        return max(2 * max(current, last, beforeLast), isBatch ? Self.unconfirmedMax : unconfirmed)
    }

    mutating func timerFired(_ session: SessionHandle) {
        let count = finished(session)
        sample += UInt64(count)
        if count > 0 {
            (last, beforeLast) = (count, last)
            usualWaits = count < WorkerLimits.groupCreditMessages ? 2 * waits + 1 : 1
            unconfirmed = WorkerLimits.groupCreditMessages
            waits = 0
        } else if session.pointee.windows.outbound.inFlight >= WorkerLimits.groupCreditMessages {
            waits += 1
            if waits > usualWaits { unconfirmed = min(2 * unconfirmed, Self.unconfirmedMax) }
        }
    }
}
