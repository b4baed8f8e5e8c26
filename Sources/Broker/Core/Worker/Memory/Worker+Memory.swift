extension Worker {
    /// Stops the output of a full tenant's slow readers, and resumes those that have caught up.
    func reviewMemory() {
        reviewDownloads()
        for _ in 0..<min(services.output.backlogs.count, WorkerLimits.backlogsPerReview)
        where services.output.backlogs.count > 0 {
            let (session, isStalled) = services.output.reviewNextBacklog()
            guard session.pointee.phase == .live else { continue }
            if isStalled, services.output.memory.isFull(session.pointee.tenant) {
                session.pointee.flags.insert(.outputFull)
            } else if !isStalled {
                outputDrained(session.index)
            }
        }
        services.sharedRecords.purge()
        services.publishMemory(isReview: true)
    }

    func resumeStorageReads() {
        for _ in 0..<WorkerLimits.windowResumedPerTurn {
            guard
                let ref = services.storageReads.next(
                    now: now, isFull: { services.memoryVerdict($0).isFull })
            else {
                return
            }
            guard let session = services.find(ref), session.pointee.phase == .live else { continue }
            resumeStoredOutput(session)
            resumeReplays(session)
        }
    }
}
