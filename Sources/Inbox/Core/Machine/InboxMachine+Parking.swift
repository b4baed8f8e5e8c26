import Base
import RangeAPI

/// Keeps no index in memory for the queue of an offline client.
///
/// ```
///   indexed ──more than a few messages──> parked: all paged ──end of the call──> `PackedQueue`
///      ^────── the client returns, or a message has expired ──────────┘
/// ```
/// Parking is replicated, and exists from `ClusterVersion.definitions` on. Code that needs the
/// `SessionQueue` of an offline session calls `unpackQueue` first.
extension InboxMachine {
    @inline(__always)
    func mayPark(_ index: Int32) -> Bool {
        !sessions[index].pointee.isConnected && version.parksQueues && needsNoIndex(index)
    }

    private func needsNoIndex(_ index: Int32) -> Bool {
        let session = sessions[index]
        return session.pointee.kind == .stored && session.pointee.role.isClient
            && !session.pointee.limits.displacesMessages
    }

    /// Parks a queue if nothing needs its index. After true, the caller stores the counters.
    @discardableResult
    func park(_ index: Int32, isAfterScan: Bool = false) -> Bool {
        let session = sessions[index]
        guard let queue = session.pointee.queue,
            isAfterScan || queue.messages > InboxLimits.unparkedMessagesMax, mayPark(index),
            isReadyToPark(index, queue),
            queue.park(
                pagingTerms(index, queue),
                scansInBatches: isAfterScan && queue.isBelowHalf(session.pointee.limits))
        else { return false }
        schedule(index)
        packLater(index)
        return true
    }

    private func isReadyToPark(_ index: Int32, _ queue: SessionQueue) -> Bool {
        guard version.parksExpiringMessages else {
            return queue.paged == nil
                && queue.entries[queue.head...].allSatisfy { $0.isRemoved || $0.isSmallAndLasting }
        }
        guard !queue.isCostlyToLoad else { return false }
        guard let paged = queue.paged else { return !isAboutToExpire(queue) }
        // The entries in memory decide the time of the next scan.
        return !paged.isParked && !paged.sweep.isRunning
            && queue.residentCount >= residentMinOffline(index)
    }

    private func isAboutToExpire(_ queue: SessionQueue) -> Bool {
        guard queue.messages <= InboxLimits.unparkedExpiringMax,
            let oldest = queue.entries[queue.head...].first(where: { !$0.isRemoved })
        else { return false }
        return oldest.expiresAt != 0
            && oldest.expiresAt <= time.milliseconds + InboxLimits.nearExpiryMilliseconds
    }

    func unpark(_ index: Int32, _ output: MachineOutput) {
        guard let paged = sessions[index].pointee.queue?.paged, paged.isParked else { return }
        paged.unpark()
        putCounters(index, output)
        loadPagedEntries(index, output)
    }

    // MARK: Packing

    @inline(__always)
    func unpackQueue(_ index: Int32) {
        if case .packed = sessions[index].pointee.presence { restoreQueue(index) }
    }

    @inline(never)
    private func restoreQueue(_ index: Int32) {
        let session = sessions[index]
        let (queue, extras) = packed.take(of: session)
        line(index).amounts.indexBytes -= extras.shared?.bodies.memoryBytes ?? 0
        session.pointee.queue = SessionQueue(
            queue, extras, end: session.pointee.nextSequence, queueTotals, line(index))
        packLater(index)
    }

    func packLater(_ index: Int32) {
        guard let parts = sessions[index].pointee.parts else { return }
        parts.session = index
        packed.addCandidate(parts)
    }

    /// Call when no `SessionQueue` is in use.
    @inline(__always)
    func packQueues() {
        if packed.hasCandidates { packCandidates() }
    }

    @inline(never)
    private func packCandidates() {
        while let parts = packed.nextCandidate() {
            guard parts.session >= 0 else { continue }
            let session = sessions[parts.session]
            guard session.pointee.presence == .offline, let (queue, extras) = parts.queue?.pack()
            else { continue }
            parts.queue?.releaseUsage()
            line(parts.session).amounts.indexBytes += extras.shared?.bodies.memoryBytes ?? 0
            session.pointee.queue = nil
            packed.put(queue, extras, of: session)
        }
    }

    /// The size of a queue, whether or not it is packed.
    func backlog(_ index: Int32) -> (messages: UInt32, bytes: UInt64) {
        if let queue = sessions[index].pointee.queue { return (queue.messages, queue.bytes) }
        return packed[sessions[index]].map { (UInt32($0.messages), UInt64($0.bytes)) } ?? (0, 0)
    }
}

extension QueueLimits {
    /// Whether a new message can remove an older one, even while that is being sent.
    package var displacesMessages: Bool { policy == .dropOldest || dropsOldestQoS0 }
}
