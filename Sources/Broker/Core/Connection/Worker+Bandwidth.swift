import Base
import MQTT
import Policy

/// The bandwidth usage of a connection. Used only if its tenant limits bandwidth.
struct BandwidthState {
    /// The session's slab index, for timers that are set while writing output.
    var index: Int32 = -1
    var input = TokenBucket()
    var output = TokenBucket()
    /// When input was paused because the tenant's inbound bandwidth was exhausted; `distantFuture`
    /// if it is not paused for that reason.
    var exhaustedSince = Instant.distantFuture
    /// Whether the input and output timers are set. A connection has at most one of each.
    var hasInputTimer = false
    var hasOutputTimer = false

    /// Whether no bandwidth limit has been applied to the connection yet.
    var isUntouched: Bool {
        index < 0 && input.isUntouched && output.isUntouched && !hasInputTimer && !hasOutputTimer
            && exhaustedSince == .distantFuture
    }
}

/// Bandwidth limits, in bytes per second, for a connection and for its tenant.
///
/// Inbound packets are metered as they are handled. A connection that has used its budget for the
/// second is not read until tokens are available again. Outbound messages are metered as they are
/// written. Over the limit they wait in the session's queue, including QoS 0. Acknowledgements are
/// never delayed. Without a limit nothing is metered; `refreshMeters` sets the flags that enable
/// metering.
extension Worker {
    // MARK: Inbound

    func meterInput(
        _ count: Int, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        guard session.pointee.phase == .live else { return }
        let (own, shared) = inputDelays(after: count, session)
        let delay = max(own, shared)
        guard delay > .zero else { return }
        let cold = coldState(session)
        pauseInput(session, for: .bandwidth)
        cold.bandwidth.exhaustedSince = shared > .zero ? now : .distantFuture
        armInput(delay, session, index)
    }

    /// Meters `count` bytes. Returns how long input must pause for the connection's limit and for
    /// the tenant's limit.
    private func inputDelays(
        after count: Int, _ session: UnsafeMutablePointer<Session>
    ) -> (own: Duration, shared: Duration) {
        let tenant = tenants[session.pointee.tenant]
        let cold = coldState(session)
        let rate = TokenRate(perSecond: tenant.pointee.settings.inboundBytesPerSecond)
        cold.bandwidth.input.force(count, rate, now: now)
        let shared = tenant.pointee.account.force(
            .totalInboundBytesPerSecond, count,
            limit: tenant.pointee.settings.totalInboundBytesPerSecond, now: now)
        let own = cold.bandwidth.input.delay(for: 1, rate, now: now)
        let refused = tenants.isThrottled(
            .totalInboundBytesPerSecond, count, session.pointee.tenant)
        return (own, refused ? max(shared, WorkerLimits.throttledFor) : shared)
    }

    private func armInput(
        _ delay: Duration, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        let cold = coldState(session)
        guard !cold.bandwidth.hasInputTimer else { return }
        cold.bandwidth.hasInputTimer = true
        let pause = min(max(delay, WorkerLimits.inputHeldMin), WorkerLimits.inputHeldMax)
        _ = timers.schedule(
            at: now + pause, token: connectionToken(session, index),
            kind: TimerKind.input.rawValue)
    }

    func inputTimerFired(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        session.pointee.cold?.bandwidth.hasInputTimer = false
        if session.pointee.pause.isFor(.bandwidth) { inputDue(session, index) }
    }

    /// Resumes reading if bandwidth is available again. Closes the connection if the tenant's limit
    /// has kept it paused for too long.
    func inputDue(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        let (own, shared) = inputDelays(after: 0, session)
        let cold = coldState(session)
        if shared == .zero { cold.bandwidth.exhaustedSince = .distantFuture }
        if max(own, shared) == .zero {
            session.pointee.lastReceived = now
            resumeInput(session, from: .bandwidth)
            return
        }
        let since = cold.bandwidth.exhaustedSince
        if since <= now, now - since >= WorkerLimits.inputHeldMax {
            reportExhausted(.totalInboundBytesPerSecond, session)
            disconnect(
                session, index, .messageRateTooHigh,
                .disconnect(
                    .resourceThrottled(reason: ResourceType.totalInboundBytesPerSecond.name)))
            return
        }
        armInput(max(own, shared), session, index)
    }

    // MARK: Outbound

    /// Whether writing must stop, because the client has not read its pending output or its
    /// bandwidth is exhausted.
    @inline(__always)
    func isOutputFull(_ session: UnsafeMutablePointer<Session>) -> Bool {
        !session.pointee.flags.isDisjoint(with: [.outputFull, .outputHeld])
    }

    /// Like `isOutputFull`, for QoS 1 and 2. A client that reads slowly is still sent the tenant's
    /// minimum window (`sendWindowMin`).
    @inline(__always)
    func isOutputBlocked(_ session: UnsafeMutablePointer<Session>) -> Bool {
        isOutputFull(session) && !mayFillWindow(session)
    }

    private func mayFillWindow(_ session: UnsafeMutablePointer<Session>) -> Bool {
        !session.pointee.flags.contains(.outputHeld)
            && session.pointee.windows.outbound.inFlight
                < tenants[session.pointee.tenant].pointee.settings.sendWindowMin
    }

    /// Under a bandwidth limit, QoS 0 is queued while output is throttled or other messages are
    /// already queued.
    @inline(__always)
    func mustQueueQoS0(_ session: UnsafeMutablePointer<Session>) -> Bool {
        session.pointee.flags.contains(.metersOutput)
            && (session.pointee.flags.contains(.outputHeld)
                || !session.pointee.windows.queue.isEmpty)
    }

    func meterOutput(_ count: Int, _ session: UnsafeMutablePointer<Session>) {
        let limit = tenants[session.pointee.tenant].pointee.settings.outboundBytesPerSecond
        let rate = TokenRate(perSecond: limit)
        let cold = coldState(session)
        cold.bandwidth.output.force(count, rate, now: now)
        let delay = cold.bandwidth.output.delay(for: 1, rate, now: now)
        guard delay > .zero else { return }
        session.pointee.flags.insert(.outputHeld)
        armOutput(delay, session)
    }

    private func armOutput(_ delay: Duration, _ session: UnsafeMutablePointer<Session>) {
        let cold = coldState(session)
        guard !cold.bandwidth.hasOutputTimer else { return }
        cold.bandwidth.hasOutputTimer = true
        _ = timers.schedule(
            at: now + delay, token: connectionToken(session, cold.bandwidth.index),
            kind: TimerKind.output.rawValue)
    }

    func outputTimerFired(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        session.pointee.cold?.bandwidth.hasOutputTimer = false
        if session.pointee.flags.contains(.outputHeld) { outputDue(session, index) }
    }

    /// Resumes writing if bandwidth is available again.
    func outputDue(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        let limit = tenants[session.pointee.tenant].pointee.settings.outboundBytesPerSecond
        let cold = coldState(session)
        let delay = cold.bandwidth.output.delay(
            for: 1, TokenRate(perSecond: limit), now: now)
        guard delay == .zero else { return armOutput(delay, session) }
        session.pointee.flags.remove(.outputHeld)
        resumeOutput(session, index)
    }

    /// Sends queued messages after the output may have room again.
    func resumeOutput(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        sendQueued(session, index)
        if session.pointee.windows.isStored, !isOutputFull(session) {
            grantCredit(session, restarts: false)
        }
    }

    // MARK: Tenant fan-out limit

    /// Meters a message to a transient session. If the tenant has exhausted its fan-out budget for
    /// this second, drops and counts the message and returns true.
    func exceedsFanOut(
        _ message: borrowing Message, _ session: UnsafeMutablePointer<Session>
    ) -> Bool {
        let amount = message.topic.count + message.forwarded.count + message.payload.count
        if take(.totalTransientFanOutBytesPerSeconds, amount, session.pointee.tenant) {
            return false
        }
        reportExhausted(.totalTransientFanOutBytesPerSeconds, session)
        drop(
            .resourceExhausted, message, session,
            because: ResourceType.totalTransientFanOutBytesPerSeconds.cause)
        return true
    }
}
