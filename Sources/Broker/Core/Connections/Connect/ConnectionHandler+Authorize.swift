import MQTT
import Policy

/// Continues the CONNECT or the packet that has waited for the authorizer.
extension ConnectionHandler {
    /// Asks the authorizer whether the client may connect. Calls `checkConnectionQuotas` if it may.
    func queryConnectPermission(_ session: SessionHandle) {
        var actions = [AccessAction.connect]
        // A callback cannot be asked when the will is due, because that check cannot wait.
        if session.pointee.access?.permissions != nil,
            let will = accessChecker.requestedWill(session),
            accessChecker.permitsWill(will, session)
        {
            actions.append(AccessAction(will))
        }
        let authorization = accessChecker.queryAuthorizer(actions, .connect, session)
        if authorization.waiting == 0 {
            connectAuthorizationCompleted(authorization, session)
        } else if session.pointee.pause.isPaused {
            // As during a login, the socket is read to notice that the client has given up.
            services.watchForClose(session)
        }
    }

    private func connectAuthorizationCompleted(
        _ authorization: PendingAuthorization, _ session: SessionHandle
    ) {
        guard session.pointee.phase == .authenticating else { return }
        let verdicts = authorization.finalVerdicts
        var verdict = accessChecker.settled(verdicts[0], session)
        // The scan after a change of rules skips a client that waits for its verdict.
        if !accessChecker.loadPermissions(accessChecker.identity(session), session) {
            verdict = .denied(reason: "the rules have changed")
        }
        if case .allowed = verdict, let will = accessChecker.requestedWill(session),
            session.pointee.access?.permissions != nil
        {
            // Without a second verdict, the rules denied the will when the callback was asked.
            let willVerdict = verdicts.count > 1 ? verdicts[1] : .denied(reason: "by the rules")
            switch accessChecker.settled(willVerdict, session) {
            case .allowed: break
            case .denied:
                refuseWill(will, session)
                session.pointee.cold?.handshake.removeWill()
            case .failed: verdict = willVerdict
            }
        }
        switch verdict {
        case .allowed: checkConnectionQuotas(session)
        case .denied:
            services.refuseConnect(session, .notAuthorized, .channel(.notAuthorizedClient))
        case .failed(let reason):
            services.refuseConnect(
                session, .serverUnavailable, .channel(.authError(reason: reason)))
        }
    }

    /// Handles an asynchronous response from the authorizer. A response that is no longer awaited
    /// is ignored.
    func completeAuthorization(token: UInt64, _ verdict: AccessVerdict) {
        if let finished = accessChecker.record(verdict, token: token) {
            authorizationFinished(finished)
        }
    }

    /// Fails every action of the authorization that has no response yet.
    func authorizationTimedOut(_ number: UInt64) {
        if let finished = accessChecker.timeOut(number) {
            authorizationFinished(finished)
        }
    }

    private func authorizationFinished(_ authorization: PendingAuthorization) {
        switch authorization.waiter {
        case .session(let ref, let purpose): resume(ref, purpose, with: authorization)
        case .review(let completion): completion(authorization.finalVerdicts)
        case .delayed(let check):
            check.verdict = authorization.verdicts[0]
            guard let (task, tenant) = check.waiter.take() else { return }
            router.isOutboxHome(task.publisher)
                ? router.startDelayed(task, tenant) : router.putBack(task)
        }
    }

    private func resume(
        _ ref: SessionRef, _ purpose: PendingAuthorization.Purpose,
        with authorization: PendingAuthorization
    ) {
        services.withSession(ref) { session in
            if purpose != .standing { accessChecker.endRequest(of: session) }
            switch purpose {
            case .connect:
                if session.pointee.phase == .authenticating, session.pointee.pause.isPaused {
                    services.stopWatchingForClose(session)
                }
                connectAuthorizationCompleted(authorization, session)
            case .standing: accessChecker.reauthorizationCompleted(authorization, session)
            case .packet:
                // If compiled rules have replaced per-action authorization, the packet will not use
                // these verdicts.
                if session.pointee.access?.isAsked != true {
                    session.pointee.cold?.authorization = nil
                }
                services.resumeInput(session, from: .authorization)
                if session.pointee.phase == .subscribing {
                    subscriptionHandler.subscribeAutomatically(session)
                }
            }
        }
    }
}
