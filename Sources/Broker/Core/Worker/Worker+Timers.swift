import Base
import Policy

/// Timers: the time of CONNECT, keep alive, and what else a worker looks at again later.
extension Worker {

    func armConnectTimer(
        _ session: UnsafeMutablePointer<Session>, _ index: Int32, at deadline: Instant
    ) {
        session.pointee.timer = timers.schedule(
            at: deadline,
            token: connectionToken(session, index), kind: TimerKind.connect.rawValue)
    }

    /// One timer per connection; activity only moves a time stamp, the timer follows when it fires.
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
        // What clients sent while we were held up is still in their sockets.
        if now - timers.nextDeadline >= WorkerLimits.heldUpMin {
            silenceCountsFrom = now + WorkerLimits.heldUpGrace
        }
        timers.advance(to: now)
        while let due = timers.popDue() {
            if carryOutTimer(due) { continue }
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

    /// Timers that run, of sessions and of the worker.
    package var timerCount: Int { timers.count }

    /// A timer that is of no session; false if it is of one.
    private func carryOutTimer(_ due: DueTimer) -> Bool {
        switch TimerKind(rawValue: due.kind) {
        case .outbox: retryOutboxes()
        case .access: authorizationTimedOut(due.token)
        case .overload: overloadTimerFired()
        case .retry: retryAll()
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

    /// Who has not said what it owes is closed without a word; whom we owe an answer gets one.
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
        // Keep alive does not run against a client that we do not read.
        let isOutputBacklogged = session.pointee.pause.isFor(.outputBacklog)
        if session.pointee.pause.isPaused && !isOutputBacklogged
            || session.pointee.pause.isFor(.openPublishes)
        {
            session.pointee.lastReceived = now
        }
        if now - session.pointee.lastReceived < keepAliveSpan(session) {
            armKeepAlive(session, index)
        } else if now < silenceCountsFrom {
            session.pointee.timer = timers.schedule(
                at: silenceCountsFrom, token: connectionToken(session, index),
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
