import Base
import Policy

/// Timers: the connect timeout, keep alive, and the worker's other delayed work.
extension Worker {

    func armConnectTimer(
        _ session: UnsafeMutablePointer<Session>, _ index: Int32, at deadline: Instant
    ) {
        session.pointee.timer = timers.schedule(
            at: deadline,
            token: connectionToken(session, index), kind: TimerKind.connect.rawValue)
    }

    /// Sets the connection's single timer for keep alive. Activity only updates a timestamp; the
    /// timer is rescheduled when it fires.
    func armKeepAlive(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        timers.cancel(session.pointee.timer)
        session.pointee.timer = .none
        guard session.pointee.keepAlive > 0 else { return }
        session.pointee.timer = timers.schedule(
            at: session.pointee.lastReceived + keepAliveSpan(session),
            token: connectionToken(session, index), kind: TimerKind.keepAlive.rawValue)
    }

    /// One and a half times the keep alive [MQTT-3.1.2-22].
    private func keepAliveSpan(_ session: UnsafeMutablePointer<Session>) -> Duration {
        .milliseconds(Int(session.pointee.keepAlive) * 1500)
    }

    func fireTimers() {
        // The worker was stalled, so packets that clients sent meanwhile are still unread in their
        // sockets.
        let deadline = timers.nextDeadline
        if deadline < now, now - deadline >= WorkerLimits.stallThreshold {
            timeoutsDeferredUntil = now + WorkerLimits.stallGracePeriod
        }
        timers.advance(to: now)
        while let due = timers.popDue() {
            if handleTimer(due) { continue }
            withSession(sessionRef(ofToken: due.token)) { session, index in
                session.pointee.timer = .none
                if due.kind == TimerKind.connect.rawValue {
                    connectTimedOut(session, index)
                } else {
                    checkKeepAlive(session, index)
                }
            }
        }
    }

    /// The number of scheduled timers, of sessions and of the worker itself.
    package var timerCount: Int { timers.count }

    /// Handles a timer other than a session's connect or keep alive timer. Returns false for those
    /// two kinds.
    private func handleTimer(_ due: DueTimer) -> Bool {
        switch TimerKind(rawValue: due.kind) {
        case .outbox: retryOutboxes()
        case .access: authorizationTimedOut(due.token)
        case .loginExpiry:
            withSession(sessionRef(ofToken: due.token)) { loginExpiryTimerFired($0, $1) }
        case .overload: overloadTimerFired()
        case .retry: retryAll()
        case .heldAcknowledgements: heldAcknowledgementsTimerFired()
        case .groupCredit:
            groupMembers.timerFired()
            regrantGroups(isTimer: true)
        case .routeLease: refuseUnleased()
        case .cleanDelays: withSession(sessionRef(ofToken: due.token)) { checkDelays($0, $1) }
        case .storedDelays: storedDelaysTimerFired(due.token)
        case .diversion: diversionTimerFired(due.token)
        case .readAhead: resumeBlockedSubscribers()
        case .outboxOutcome:
            withSession(sessionRef(ofToken: due.token)) { outcomeTimerFired($0, $1) }
        case .input:
            withSession(sessionRef(ofToken: due.token)) { inputTimerFired($0, $1) }
        case .output:
            withSession(sessionRef(ofToken: due.token)) { outputTimerFired($0, $1) }
        case .claim:
            withSession(sessionRef(ofToken: due.token)) { claim($0, $1) }
        case .connect, .keepAlive, nil: return false
        }
        return true
    }

    /// Handles the connect timeout. If the broker is waiting for the client, the connection is
    /// closed without a response. If the client is waiting for the broker, it gets a CONNACK with
    /// an error.
    private func connectTimedOut(
        _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        switch session.pointee.phase {
        case .live, .closing: break
        case .awaitsConnect: end(session, index, .channel(.connectTimeout))
        case .authenticating:
            guard session.pointee.pause.isFor(.busy) else {
                end(session, index, .channel(.connectTimeout))
                return
            }
            refuseConnect(
                session, index, .serverUnavailable,
                .channel(.authError(reason: "the authenticator timed out")))
        case .claiming, .attaching:
            refuseConnect(
                session, index, .serverUnavailable,
                .disconnect(.inboxTransientError(reason: "timed out")))
        }
    }

    private func checkKeepAlive(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        // Keep alive does not expire while the broker has paused the client's input.
        let isOutputBacklogged = session.pointee.pause.isFor(.outputBacklog)
        if session.pointee.pause.isPaused && !isOutputBacklogged
            || session.pointee.pause.isFor(.openPublishes)
        {
            session.pointee.lastReceived = now
        }
        if now - session.pointee.lastReceived < keepAliveSpan(session) {
            armKeepAlive(session, index)
        } else if now < timeoutsDeferredUntil {
            session.pointee.timer = timers.schedule(
                at: timeoutsDeferredUntil, token: connectionToken(session, index),
                kind: TimerKind.keepAlive.rawValue)
        } else {
            let seconds = Int(session.pointee.keepAlive)
            let event = Event.disconnect(.idle(keepAlive: seconds))
            var cause = event.standardCause
            if seconds == tenants[session.pointee.tenant].pointee.settings.keepAliveSecondsMax {
                cause?.options = ["MaxKeepAliveSeconds"]
            }
            disconnect(session, index, .keepAliveTimeout, event, because: cause)
        }
    }
}
