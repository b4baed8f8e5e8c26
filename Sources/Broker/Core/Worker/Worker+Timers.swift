import Base
import Policy

/// Timers: the connect timeout, keep alive, and the worker's other delayed work.
extension Worker {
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
                    connectionHandler.connectTimedOut(session)
                } else {
                    connectionHandler.checkKeepAlive(session)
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
        case .access: connectionHandler.authorizationTimedOut(due.token)
        case .loginExpiry:
            services.withSession(SessionRef(token: due.token)) {
                connectionHandler.loginExpiryTimerFired($0)
            }
        case .overload: services.overloadTimerFired()
        case .retry: retryAll()
        case .rebalance: rebalancer.rebalanceTimerFired()
        case .shed: rebalancer.shedTimerFired()
        case .heldAcknowledgements: deliverer.heldAcknowledgementsTimerFired()
        case .groupCredit:
            groupHandler.creditTimerFired()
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
        case .sourceSurvey: router.surveyTimerFired()
        case .memoryReview: deliverer.reviewMemory()
        case .idleMemory: services.idleMemoryTimerFired()
        case .shortcut: router.direct.shortcuts.timerFired(due.token)
        case .invitation:
            services.withSession(SessionRef(token: due.token)) {
                deliverer.direct.invitationTimerFired($0)
            }
        case .streams: subscriptionHandler.streams?.tick()
        case .largeRecords: reviewLargeRecords()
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
            services.withSession(SessionRef(token: due.token)) { connectionHandler.claim($0) }
        case .connect, .keepAlive, nil: return false
        }
        return true
    }
}
