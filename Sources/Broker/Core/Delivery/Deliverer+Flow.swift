import Policy

/// Resumes the output to a client that was stopped for its bandwidth, its socket or memory.
extension Deliverer {
    func outputTimerFired(_ session: SessionHandle) {
        session.pointee.cold?.bandwidth.outputTimerFired()
        if session.pointee.flags.contains(.outputHeld) { outputDue(session) }
    }

    /// Resumes writing if bandwidth is available again.
    func outputDue(_ session: SessionHandle) {
        if services.releaseOutput(session) { resumeOutput(session) }
    }

    /// Sends queued messages after the output may have room again.
    func resumeOutput(_ session: SessionHandle) {
        services.callUp { $0.sendQueued(session) }
        if session.pointee.windows.isStored, !session.pointee.isOutputFull {
            grantCredit(session, restarts: false)
            markAcknowledging(session)
        }
    }

    /// Called when a connection's pending output has fallen to the low watermark.
    func outputDrained(_ index: Int32) {
        let session = services.sessions[index]
        guard session.pointee.flags.contains(.outputFull),
            session.pointee.stored?.isDownloading != true
        else {
            return resumeStoredOutput(session)
        }
        OutputWriter.markDrained(session)
        session.pointee.cold?.outputAllowance = 0
        guard session.pointee.phase == .live else { return }
        services.resumeInput(session, from: .outputBacklog)
        resumeOutput(session)
    }

    /// Stops the output of a full tenant's slow readers, and resumes those that have caught up.
    func reviewMemory() {
        reviewDownloads()
        for _ in 0..<min(services.output.backlogs.count, WorkerLimits.backlogsPerReview)
        where services.output.backlogs.count > 0 {
            let (session, isStalled) = services.output.reviewNextBacklog(now: services.now)
            guard session.pointee.phase == .live else { continue }
            if isStalled, services.output.memory.isFull(session.pointee.tenant) {
                OutputWriter.markFull(session)
            } else if !isStalled {
                outputDrained(session.index)
            }
        }
        services.sharedRecords.removeUnused()
        services.publishMemory(isReview: true)
    }

    func resumeStorageReads() {
        for _ in 0..<WorkerLimits.windowResumedPerTurn {
            guard
                let ref = services.storageReads.next(
                    now: services.now, isFull: { services.memoryVerdict($0).isFull })
            else {
                return
            }
            guard let session = services.find(ref), session.pointee.phase == .live else { continue }
            resumeStoredOutput(session)
            services.callUp { $0.resumeReplays(session) }
        }
    }
}
