import Policy

extension Worker {
    func outputTimerFired(_ session: SessionHandle) {
        session.pointee.cold?.bandwidth.outputTimerFired()
        if session.pointee.flags.contains(.outputHeld) { outputDue(session) }
    }

    /// Resumes writing if bandwidth is available again.
    func outputDue(_ session: SessionHandle) {
        let limit = services.tenants[session.pointee.tenant].pointee.settings.outboundBytesPerSecond
        let cold = services.coldState(session)
        if cold.bandwidth.holdsOutput(session, limit: limit, &services.timers, now: now) { return }
        session.pointee.flags.remove(.outputHeld)
        resumeOutput(session)
    }

    /// Sends queued messages after the output may have room again.
    func resumeOutput(_ session: SessionHandle) {
        sendQueued(session)
        if session.pointee.windows.isStored, !session.pointee.isOutputFull {
            grantCredit(session, restarts: false)
            markAcknowledging(session)
        }
    }
}
