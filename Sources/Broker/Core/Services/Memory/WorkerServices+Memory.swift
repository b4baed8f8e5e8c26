import Base
import Policy

/// Carries out the verdicts of `MemoryShares` for outputs and for reads from storage.
/// `WorkerServices+Overload` does so for publishers and new clients.
extension WorkerServices {
    func memoryVerdict(_ tenant: TenantSlot) -> MemoryShares.Verdict {
        tenants.memoryVerdict(tenant, nodeLoad.shares(limits))
    }

    func publishMemory(isReview: Bool = false) {
        let hasCause = output.memory.publish(tenants, nodeLoad, limits, isReview: isReview)
        if output.memory.hasFullTenant, nodeLoad.shares(limits).hasCause { nodeLoad.recordCause() }
        overload.recordCause(hasCause, &timers, now: now)
        // Only the review notices that memory has been freed.
        if storageReads.hasWaiters { output.memory.charge(0, to: TenantSlot(0)) }
        output.memory.armTimer(&timers, now: now)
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
        stored.cursor + 1 >= stored.firstLive || beginRead(stored, session)
    }

    /// A client that has proven fast is not paced, and neither is a backlog that a socket takes.
    private func beginRead(_ stored: StoredState, _ session: SessionHandle) -> Bool {
        let backlog = stored.unreadBytes
        guard backlog >= StorageReads.bytesMin, startsRead(stored, session),
            session.pointee.windows.pacer.windowBytes(at: now) <= Download.heldBytesMax
        else { return true }
        if stored.messagesGranted == 0, backlog > StorageReads.socketBytes, waitsForMemory(session)
        {
            return false
        }
        let page = max(Download.heldBytesMax, backlog / max(stored.depthEstimate.messages, 1))
        return storageReads.begin(min(backlog, page), session, now: now)
    }

    /// Whether more credit would make the leader push at once. Only a push ends a paced read.
    private func startsRead(_ stored: StoredState, _ session: SessionHandle) -> Bool {
        (stored.bytesPushed >= stored.bytesGranted
            || stored.messagesPushed >= stored.messagesGranted)
            && stored.messagesPushed < stored.messagesFinished
                + session.pointee.creditMessages(tenants)
            && stored.bytesPushed < bytesToGrant(stored, session)
    }

    func waitsForMemory(_ session: SessionHandle) -> Bool {
        output.memory.charge(0, to: session.pointee.tenant)
        guard memoryVerdict(session.pointee.tenant).isFull else { return false }
        storageReads.waitForMemory(session)
        return true
    }

    /// The total that the leader may push. It bounds the unacknowledged bytes, and keeps those in
    /// this node's memory within what the client has recently read.
    func bytesToGrant(_ stored: StoredState, _ session: SessionHandle) -> Int {
        let open = stored.bytesPushed - stored.bytesFinished
        let held = open <= 0 ? 0 : min(stored.unwrittenBytes + output.unsentCount(session), open)
        let heldMax = max(session.pointee.windows.pacer.windowBytes(at: now), Download.heldBytesMax)
        return stored.bytesPushed + min(session.pointee.creditBytes(tenants) - open, heldMax - held)
    }
}
