import Base
import Policy

/// Carries out the verdicts of `MemoryShares` for outputs and for reads from storage.
/// `Worker+Overload` does so for publishers and new clients.
extension Worker {
    func memoryVerdict(_ tenant: TenantSlot) -> MemoryShares.Verdict {
        tenants.memoryVerdict(tenant, nodeLoad.shares(limits))
    }

    func publishMemory(isReview: Bool = false) {
        let hasCause = output.memory.publish(tenants, nodeLoad, limits, isReview: isReview)
        if output.memory.hasFullTenant, nodeLoad.shares(limits).hasCause { nodeLoad.recordCause() }
        overload.recordCause(hasCause, &timers, now: now)
        // The review also ends the wait of a window whose reads were lost.
        if storageReads.hasWaiters { output.memory.charge(0, to: TenantSlot(0)) }
        output.memory.armTimer(&timers, now: now)
    }

    /// How long stalled clients may be shed after a read has waited for memory. It spans many
    /// reviews, because another worker may hold that memory.
    private static var sheddingPeriod: Duration { .seconds(1) }

    /// Stops the output of a full tenant's slow readers, and resumes those that have caught up.
    func reviewMemory() {
        if storageReads.lacksMemory { nodeLoad.readsWaitedAt = now }
        var shedsLeft =
            now < nodeLoad.readsWaitedAt + Self.sheddingPeriod ? WorkerLimits.shedPerCheck : 0
        for _ in 0..<min(output.backlogs.count, WorkerLimits.backlogsPerReview)
        where output.backlogs.count > 0 {
            let (session, stall) = output.reviewNextBacklog(now: now)
            guard session.pointee.phase == .live else { continue }
            if let stall, output.memory.isFull(session.pointee.tenant) {
                session.pointee.flags.insert(.outputFull)
                guard shedsLeft > 0, stall > WorkerLimits.heldMemoryStallMax else { continue }
                shedsLeft -= 1
                shedSlowReader(session, memoryVerdict(session.pointee.tenant))
            } else if stall == nil {
                outputDrained(session.index)
            }
        }
        sharedRecords.purge()
        publishMemory(isReview: true)
    }

    /// Returns a charged block for a record from storage. The caller owns one reference.
    func share(_ record: UnsafeRawBufferPointer, _ tenant: TenantSlot) -> (
        block: SharedBlock, isKnown: Bool
    ) {
        let (block, isKnown) =
            record.count < WorkerLimits.sharedPayloadMin
            ? (SharedBlock.copy(of: record), false) : sharedRecords.block(for: record, hash)
        output.memory.charge(block, to: tenant)
        return (block, isKnown)
    }

    /// Whether a persistent session may be granted more credit now. If not, it is resumed later.
    @inline(__always)
    func mayReadQueue(_ stored: StoredState, _ session: SessionHandle) -> Bool {
        guard stored.messagesGranted == 0 || output.memory.hasFullTenant else { return true }
        return beginRead(stored, session)
    }

    private func beginRead(_ stored: StoredState, _ session: SessionHandle) -> Bool {
        let backlog = stored.messagesGranted == 0 ? stored.unreadBytes : 0
        let isLarge = backlog >= StorageReads.bytesMin
        guard isLarge || stored.messagesGranted > 0 && session.pointee.flags.contains(.outputFull)
        else { return true }
        if waitsForMemory(session) { return false }
        let page = max(
            session.pointee.creditBytes(tenants), backlog / max(stored.depthEstimate.messages, 1))
        return !isLarge || storageReads.begin(min(backlog, page), session, now: now)
    }

    func waitsForMemory(_ session: SessionHandle) -> Bool {
        output.memory.charge(0, to: session.pointee.tenant)
        guard memoryVerdict(session.pointee.tenant).isFull else { return false }
        storageReads.waitForMemory(session)
        return true
    }

    func resumeStorageReads() {
        for _ in 0..<WorkerLimits.windowResumedPerTurn {
            guard let ref = storageReads.next(now: now, isFull: { memoryVerdict($0).isFull }) else {
                return
            }
            guard let session = find(ref), session.pointee.phase == .live else { continue }
            grantCredit(session, restarts: false)
            resumeReplays(session)
        }
    }
}
