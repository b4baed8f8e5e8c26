import Base
import Policy

/// Timers: the connect timeout, keep alive, and the worker's other delayed work.
extension Worker {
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

    func fireTimers() {
        // The worker was stalled, so packets that clients sent meanwhile are still unread in their
        // sockets.
        let deadline = services.timers.nextDeadline
        if deadline < now, now - deadline >= WorkerLimits.stallThreshold {
            services.timeoutsDeferredUntil = now + WorkerLimits.stallGracePeriod
        }
        services.timers.advance(to: now)
        guard deadline <= now else { return }
        var left = WorkerLimits.timersPerTurn
        while left > 0, let due = services.timers.popDue() {
            left -= 1
            if handleTimer(due) { continue }
            services.withSession(SessionRef(token: due.token)) { session in
                session.pointee.timer = .none
                if due.kind == TimerKind.connect.rawValue {
                    connectTimedOut(session)
                } else {
                    checkKeepAlive(session)
                }
                if session.pointee.phase == .closing { left -= WorkerLimits.timersPerClose }
            }
        }
    }

    /// The number of scheduled timers, of sessions and of the worker itself.
    package var timerCount: Int { services.timers.count }

    /// Handles a timer other than a session's connect or keep alive timer. Returns false for those
    /// two kinds.
    private func handleTimer(_ due: DueTimer) -> Bool {
        switch TimerKind(rawValue: due.kind) {
        case .outbox: router.retryOutboxes()
        case .access: authorizationTimedOut(due.token)
        case .loginExpiry:
            services.withSession(SessionRef(token: due.token)) { loginExpiryTimerFired($0) }
        case .overload: services.overloadTimerFired()
        case .retry: retryAll()
        case .rebalance: rebalancer.rebalanceTimerFired()
        case .shed: rebalancer.shedTimerFired()
        case .heldAcknowledgements: deliverer.heldAcknowledgementsTimerFired()
        case .groupCredit:
            if groupHandler.groupMembers.timerFired(services.timers) {
                groupHandler.regrantGroups(isTimer: true)
            }
        case .groupCreditSlice:
            groupHandler.regrantGroups(isTimer: due.token & 1 == 1, from: Int(due.token >> 1))
        case .groupDeadline:
            services.withSession(SessionRef(token: due.token)) {
                groupHandler.groupDeadlineTimerFired($0)
            }
        case .slowedPublishers:
            for publisher in services.overload.slowed.takeDue(&services.timers, now: now) {
                services.withSession(publisher) { services.resumeInput($0, from: .memoryPressure) }
            }
        case .routeLease: router.refuseUnleased()
        case .cleanDelays:
            services.withSession(SessionRef(token: due.token)) { deliverer.checkDelays($0) }
        case .storedDelays: router.storedDelaysTimerFired(due.token)
        case .diversion: router.diversionTimerFired(due.token)
        case .delayReview: router.reviewDelays(of: UInt32(truncatingIfNeeded: due.token))
        case .sourceSurvey: router.survey.timerFired(&router.seenSources)
        case .memoryReview: deliverer.reviewMemory()
        case .idleMemory: services.idleMemoryTimerFired()
        case .streams: subscriptionHandler.streams?.tick()
        case .sharedReplays: replayer.storeSharedReplays()
        case .readAhead: router.resumeBlockedSubscribers()
        case .outboxOutcome:
            services.withSession(SessionRef(token: due.token)) { router.outcomeTimerFired($0) }
        case .earlierWill:
            services.withSession(SessionRef(token: due.token)) { router.queryEarlierWill($0) }
        case .input:
            services.withSession(SessionRef(token: due.token)) { services.inputTimerFired($0) }
        case .output:
            services.withSession(SessionRef(token: due.token)) { deliverer.outputTimerFired($0) }
        case .claim:
            services.withSession(SessionRef(token: due.token)) { claim($0) }
        case .connect, .keepAlive, nil: return false
        }
        return true
    }

    /// Handles the connect timeout. If the broker is waiting for the client, the connection is
    /// closed without a response. If the client is waiting for the broker, it gets a CONNACK with
    /// an error.
    private func connectTimedOut(_ session: SessionHandle) {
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

    private func checkKeepAlive(_ session: SessionHandle) {
        // Keep alive does not expire while the broker has paused the client's input.
        let isOutputBacklogged = session.pointee.pause.isFor(.outputBacklog)
        if session.pointee.pause.isPaused && !isOutputBacklogged
            || session.pointee.pause.isFor(.openPublishes)
        {
            session.pointee.lastReceived = now
        }
        sampleReading(session)
        if let progress = readProgress.take(session.ref) {
            session.pointee.lastReceived = max(session.pointee.lastReceived, progress)
        }
        let lastSample = session.pointee.lastReceived + .seconds(2 * Int(session.pointee.keepAlive))
        if now - session.pointee.lastReceived < session.pointee.keepAliveSpan {
            armKeepAlive(session)
        } else if now < services.timeoutsDeferredUntil {
            session.pointee.timer = services.timers.schedule(
                at: services.timeoutsDeferredUntil, token: session.token,
                kind: TimerKind.keepAlive.rawValue)
        } else if !isOutputBacklogged, services.port.hasUnreadInput(session.pointee.connection) {
            // The client is not silent: the loop has not read it yet.
            session.pointee.timer = services.timers.schedule(
                at: now + WorkerLimits.stallGracePeriod, token: session.token,
                kind: TimerKind.keepAlive.rawValue)
        } else if now < lastSample, readProgress.isUndecided(session.ref) {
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
