import Base
import MQTT
import Policy

/// Bandwidth limits, in bytes per second, for a connection and for its tenant.
///
/// Inbound packets are metered as they are handled. A connection that has used its budget for the
/// second is not read until tokens are available again. Outbound messages are metered as they are
/// written. Over the limit they wait in the session's queue, including QoS 0. Acknowledgements are
/// never delayed. Without a limit nothing is metered; `refreshMeters` sets the flags that enable
/// metering.
extension WorkerServices {
    // MARK: Inbound

    func meterInput(_ count: Int, _ session: SessionHandle) {
        guard session.pointee.phase == .live,
            coldState(session).bandwidth.meterInput(count, session, tenants, &timers, now: now)
        else { return }
        pauseInput(session, for: .bandwidth)
    }

    func inputTimerFired(_ session: SessionHandle) {
        session.pointee.cold?.bandwidth.inputTimerFired()
        if session.pointee.pause.isFor(.bandwidth) { inputDue(session) }
    }

    /// Resumes reading if bandwidth is available again. Closes the connection if the tenant's limit
    /// has kept it paused for too long.
    func inputDue(_ session: SessionHandle) {
        switch coldState(session).bandwidth.reviewInput(session, tenants, &timers, now: now) {
        case .wait: break
        case .resume:
            session.pointee.lastReceived = now
            resumeInput(session, from: .bandwidth)
        case .disconnect:
            let resource = ResourceType.totalInboundBytesPerSecond
            reportExhausted(resource, session)
            disconnect(
                session, .messageRateTooHigh,
                .disconnect(.resourceThrottled(reason: resource.name)))
        }
    }

    // MARK: Outbound

    /// Like `Session.isOutputFull`, for QoS 1 and 2. A client that reads slowly is still sent the
    /// tenant's minimum window (`sendWindowMin`).
    @inline(__always)
    func isOutputBlocked(_ session: SessionHandle) -> Bool {
        session.pointee.isOutputFull && !mayFillWindow(session)
    }

    private func mayFillWindow(_ session: SessionHandle) -> Bool {
        !session.pointee.flags.contains(.outputHeld)
            && session.pointee.windows.outbound.inFlight
                < tenants[session.pointee.tenant].pointee.settings.sendWindowMin
    }

    func meterOutput(_ count: Int, _ session: SessionHandle) {
        let limit = tenants[session.pointee.tenant].pointee.settings.outboundBytesPerSecond
        let cold = coldState(session)
        cold.bandwidth.meterOutput(count, limit: limit, now: now)
        if cold.bandwidth.holdsOutput(session, limit: limit, &timers, now: now) {
            session.pointee.flags.insert(.outputHeld)
        }
    }

    /// Returns false if the connection's output must still be held.
    func releaseOutput(_ session: SessionHandle) -> Bool {
        let limit = tenants[session.pointee.tenant].pointee.settings.outboundBytesPerSecond
        if coldState(session).bandwidth.holdsOutput(session, limit: limit, &timers, now: now) {
            return false
        }
        session.pointee.flags.remove(.outputHeld)
        return true
    }

    // MARK: Tenant fan-out limit

    /// Whether the tenant has too few fan-out bytes left in this second for a message to this
    /// session. An essential subscriber gets it nevertheless.
    @inline(never)
    func exceedsFanOut(_ message: borrowing Message, _ session: SessionHandle) -> Bool {
        let (resource, slot) = (
            ResourceType.totalTransientFanOutBytesPerSeconds, session.pointee.tenant
        )
        if tenants.hasRate(resource, message.contentSize, slot, now: now) { return false }
        let policy = tenants.queuePolicy(slot)
        return !policy.isolates || !policy.isEssential(session)
    }

    /// Charges a message for which `exceedsFanOut` was false, if the session is metered.
    @inline(never)
    func meterFanOut(_ message: borrowing Message, _ session: SessionHandle) {
        guard session.pointee.flags.contains(.metersFanOut) else { return }
        let (resource, tenant) = (
            ResourceType.totalTransientFanOutBytesPerSeconds, tenants[session.pointee.tenant]
        )
        // What an essential subscriber gets beyond the limit must not become a debt of the others.
        _ = tenant.pointee.account.take(
            resource, message.contentSize, limit: resource.limit(of: tenant), now: now)
    }
}
