import Base
import Policy

/// The connect timeout and keep alive.
extension ConnectionHandler {
    func armConnectTimer(_ session: SessionHandle, at deadline: Instant) {
        session.pointee.timer = services.timers.schedule(
            at: deadline,
            token: session.token, kind: TimerKind.connect.rawValue)
    }

    /// Sets the connection's single timer for keep alive. Activity only updates a timestamp; the
    /// timer is rescheduled when it fires.
    func armKeepAlive(_ session: SessionHandle) {
        services.timers.cancel(session.pointee.timer)
        session.pointee.timer = .none
        guard session.pointee.keepAlive > 0 else { return }
        session.pointee.timer = services.timers.schedule(
            at: session.pointee.lastReceived + session.pointee.keepAliveSpan,
            token: session.token, kind: TimerKind.keepAlive.rawValue)
    }

    /// Handles the connect timeout. If the broker is waiting for the client, the connection is
    /// closed without a response. If the client is waiting for the broker, it gets a CONNACK with
    /// an error.
    func connectTimedOut(_ session: SessionHandle) {
        switch session.pointee.phase {
        case .live, .closing: break
        case .awaitsConnect: closeConnection(session, .channel(.connectTimeout))
        case .authenticating:
            guard session.pointee.pause.isFor(.busy) else {
                closeConnection(session, .channel(.connectTimeout))
                return
            }
            services.refuseConnect(
                session, .serverUnavailable,
                .channel(.authError(reason: "the authenticator timed out")))
        case .claiming, .attaching, .subscribing:
            services.refuseConnect(
                session, .serverUnavailable,
                .disconnect(.inboxTransientError(reason: "timed out")))
        }
    }

    func checkKeepAlive(_ session: SessionHandle) {
        // Keep alive does not expire while the broker has paused the client's input.
        let isOutputBacklogged = session.pointee.pause.isFor(.outputBacklog)
        if session.pointee.pause.isPaused && !isOutputBacklogged
            || session.pointee.pause.isFor(.openPublishes)
        {
            session.pointee.lastReceived = services.now
        }
        sampleReading(session)
        if let progress = readProgress.take(session.ref) {
            session.pointee.lastReceived = max(session.pointee.lastReceived, progress)
        }
        let lastSample = session.pointee.lastReceived + .seconds(2 * Int(session.pointee.keepAlive))
        if services.now - session.pointee.lastReceived < session.pointee.keepAliveSpan {
            armKeepAlive(session)
        } else if services.now < services.timeoutsDeferredUntil {
            session.pointee.timer = services.timers.schedule(
                at: services.timeoutsDeferredUntil, token: session.token,
                kind: TimerKind.keepAlive.rawValue)
        } else if !isOutputBacklogged, services.port.hasUnreadInput(session.pointee.connection) {
            // The client is not silent: the loop has not read it yet.
            session.pointee.timer = services.timers.schedule(
                at: services.now + WorkerLimits.stallGracePeriod, token: session.token,
                kind: TimerKind.keepAlive.rawValue)
        } else if services.now < lastSample, readProgress.isUndecided(session.ref) {
            // With many connections, `checkWrites` may not have visited this one yet.
            session.pointee.timer = services.timers.schedule(
                at: lastSample, token: session.token, kind: TimerKind.keepAlive.rawValue)
        } else {
            let seconds = Int(session.pointee.keepAlive)
            let event = Event.disconnect(.idle(keepAlive: seconds))
            var cause = event.standardCause
            if seconds
                == services.tenants[session.pointee.tenant].pointee.settings.keepAliveSecondsMax
            {
                cause?.options = ["MaxKeepAliveSeconds"]
            }
            services.disconnect(session, .keepAliveTimeout, event, because: cause)
        }
    }
}
