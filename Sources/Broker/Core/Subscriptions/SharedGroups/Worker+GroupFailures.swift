import Base
import Inbox
import KV
import MQTT
import Policy

/// Applies a declared group's `ackTimeout` and `maxDeliveries` to its members on this worker. The
/// group's leader counts the deliveries; see `DeliveryFailures`.
extension Worker {
    /// Starts to sample the member's deadline, if its group has one.
    func watchDeadline(of membership: GroupMembership, _ session: SessionHandle) {
        guard let share = session.pointee.cold?.share, !share.hasDeadlineTimer,
            let timeout = membership.declaration(options)?.acknowledgementTimeout, timeout > .zero
        else { return }
        setDeadlineTimer(in: AcknowledgementDeadline.interval(for: timeout), share, session)
    }

    private func setDeadlineTimer(in span: Duration, _ share: ShareState, _ session: SessionHandle)
    {
        share.hasDeadlineTimer = true
        _ = timers.schedule(
            at: now + span, token: session.token, kind: TimerKind.groupDeadline.rawValue)
    }

    /// MQTT cannot take a message back from a client, so a member that misses its deadline is
    /// disconnected.
    func groupDeadlineTimerFired(_ session: SessionHandle) {
        guard let share = session.pointee.cold?.share, session.pointee.phase == .live else {
            return
        }
        share.hasDeadlineTimer = false
        // The acknowledgement may be waiting in a socket that this node does not read.
        let isRead =
            !session.pointee.pause.isFor(.delaysAcknowledgements)
            && now >= timeoutsDeferredUntil
        var next: Duration?
        for membership in share.memberships {
            guard let group = membership.declaration(options), group.acknowledgementTimeout > .zero
            else { continue }
            let oldest = isRead ? share.oldestLease(of: membership) : nil
            if membership.deadline.sample(oldest: oldest, now: now) >= group.acknowledgementTimeout
            {
                let text = "it has not acknowledged a message within the ackTimeout of the "
                return disconnectSlowConsumer(session, because: EventCause(text + group.subject))
            }
            let interval = AcknowledgementDeadline.interval(for: group.acknowledgementTimeout)
            next = min(next ?? interval, interval)
        }
        if let next { setDeadlineTimer(in: next, share, session) }
    }

    /// Ends the lease of a message that the client has acknowledged with a failure code. Its group
    /// makes a dead letter of it if it limits deliveries. Otherwise it is dropped [MQTT-4.8.2-6].
    func finishRefused(_ flight: SharedInFlightMessage, _ session: SessionHandle) {
        guard flight.sequence != 0, flight.qos == .atLeastOnce,
            flight.membership.declaration(options)?.deliveriesMax ?? 0 > 0,
            sendBuffer.versions.active >= .definitions
        else {
            countRefused(flight.qos, flight.record, session)
            return groupAcknowledgements.finish(flight)
        }
        groupAcknowledgements.add(flight.membership, flight.sequence, .rejected)
        flight.record.release()
    }
}
