import Base
import Inbox
import KV
import MQTT
import Policy

/// Applies a declared group's `ackTimeout` and `maxDeliveries` to its members on this worker. The
/// group's leader counts the deliveries; see `DeliveryFailures`.
extension GroupHandler {
    /// Starts to sample the member's deadline, if its group has one.
    func watchDeadline(of membership: GroupMembership, _ session: SessionHandle) {
        guard let share = session.pointee.cold?.share, !share.hasDeadlineTimer,
            let timeout = membership.declaration(services.options)?.acknowledgementTimeout,
            timeout > .zero
        else { return }
        setDeadlineTimer(in: AcknowledgementDeadline.interval(for: timeout), share, session)
    }

    private func setDeadlineTimer(in span: Duration, _ share: ShareState, _ session: SessionHandle)
    {
        share.hasDeadlineTimer = true
        _ = services.timers.schedule(
            at: services.now + span, token: session.token, kind: TimerKind.groupDeadline.rawValue)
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
            && services.now >= services.timeoutsDeferredUntil
        let windows = (
            open: session.pointee.windows.openCount, queued: session.pointee.windows.queue.count,
            finished: session.pointee.windows.outbound.next
                &- UInt64(session.pointee.windows.outbound.inFlight)
        )
        var next: Duration?
        for membership in share.all {
            guard let group = membership.declaration(services.options),
                group.acknowledgementTimeout > .zero
            else { continue }
            let oldest = isRead ? share.oldestLease(of: membership) : nil
            let waited = membership.deadline.sample(
                oldest: oldest, unfinished: windows.open + windows.queued,
                finishedTotal: windows.finished &+ share.finishedLeaseCount, now: services.now)
            if waited >= group.acknowledgementTimeout {
                reportIsolatedLease(of: membership, share)
                let text = "it has not acknowledged a message within the ackTimeout of the "
                return deliverer.disconnectSlowConsumer(
                    session, because: EventCause(text + group.subject))
            }
            let interval = AcknowledgementDeadline.interval(for: group.acknowledgementTimeout)
            next = min(next ?? interval, interval)
        }
        if let next { setDeadlineTimer(in: next, share, session) }
    }

    // MARK: Messages that are delivered alone

    /// A slow message holds up the client's other subscriptions for at most this many credit
    /// timers.
    private static var isolationTicksMax: Int { 2 }

    /// Narrows the send window to one message, until the lease that has just arrived is finished.
    /// Otherwise a message of another subscription could be the one that crashes the client.
    func beginIsolation(_ share: ShareState, _ session: SessionHandle) {
        share.isolationTicks = Self.isolationTicksMax
        session.pointee.windows.receiveMaximum = 1
    }

    func reviewIsolation(_ session: SessionHandle, elapsedTicks: Int = 0) {
        guard let share = session.pointee.cold?.share, share.isolationTicks > 0 else { return }
        let isNeeded = share.all.contains { $0.leader.isolated != nil }
        share.isolationTicks = isNeeded ? share.isolationTicks - elapsedTicks : 0
        guard share.isolationTicks == 0, session.pointee.phase != .closing else { return }
        session.pointee.windows.receiveMaximum = sendWindow(of: session)
        services.callUp { $0.sendQueued(session) }
    }

    /// The send window of a connection that is not isolating a message.
    func sendWindow(of session: SessionHandle) -> UInt16 {
        let most = services.tenants[session.pointee.tenant].pointee.settings.sendWindowMax
        return min(session.pointee.agreed.clientReceiveMaximum, UInt16(clamping: most))
    }

    /// Call this when a connection ends.
    ///
    /// A client that finishes some messages and then sends DISCONNECT has not failed at the next
    /// one. Libraries also send DISCONNECT after an exception, so that counts for a first message.
    func reportIsolatedLeases(_ share: ShareState, _ session: SessionHandle) {
        guard session.pointee.windows.openCount == 1 else { return }
        let isOrderly = session.pointee.flags.contains(.willDiscarded)
        for membership in share.all
        where !isOrderly || membership.leader.newestAcknowledged == nil {
            reportIsolatedLease(of: membership, share)
        }
    }

    private func reportIsolatedLease(of membership: GroupMembership, _ share: ShareState) {
        guard let sequence = membership.leader.isolated else { return }
        let isSent = (Array(share.flights.values) + share.leased.values).contains {
            $0.membership === membership && $0.sequence == sequence
        }
        if isSent { services.groupAcknowledgements.add(membership, sequence, .failedAlone) }
    }

    // MARK: Rejected messages

    /// Ends the lease of a message that the client has acknowledged with a failure code. Its group
    /// makes a dead letter of it if it limits deliveries. Otherwise it is dropped [MQTT-4.8.2-6].
    func finishRefused(_ flight: SharedInFlightMessage, _ session: SessionHandle) {
        guard flight.sequence != 0, flight.qos == .atLeastOnce,
            flight.membership.declaration(services.options)?.deliveriesMax ?? 0 > 0
        else {
            services.countRefused(flight.qos, flight.record, session)
            return services.groupAcknowledgements.finish(flight)
        }
        services.groupAcknowledgements.add(flight.membership, flight.sequence, .rejected)
        flight.record.release()
    }
}
