import Base
import RangeAPI

/// Expires the messages of parked queues, from `ClusterVersion.retention` on.
///
/// ```
///   all replicas: the queue's `ScanTime` passes, and becomes `due`
///   leader:       reads the oldest rows, and proposes `pageIn`
///   all replicas: remove the expired entries, and park the rest with a new `ScanTime`
/// ```
/// A scan reads only the oldest entries. When a queue needs room and its `SweepPlan` says that a
/// message may have expired behind those, a *sweep* loads all entries in the same way.
extension InboxMachine {
    /// Leaves a packed queue packed.
    func scanTime(_ index: Int32) -> ScanTime {
        let session = sessions[index]
        return packed[session]?.scanTime ?? session.pointee.queue?.paged?.scanTime ?? .never
    }

    /// Moves the scan forward for an entry that was just added to a parked queue.
    func planScan(
        for entry: SessionQueue.Entry, _ paged: PagedEntries, of index: Int32,
        _ output: MachineOutput
    ) {
        guard entry.expiresAt != 0, entry.expiresAt < paged.scanTime.milliseconds,
            paged.count <= InboxLimits.residentEntriesOffline
        else { return }
        paged.park(until: ScanTime(milliseconds: entry.expiresAt))
        putCounters(index, output)
        schedule(index)
    }

    func markScanIfDue(_ index: Int32, _ output: MachineOutput) {
        guard !sessions[index].pointee.isConnected, scanTime(index).deadline <= time.milliseconds
        else { return }
        queue(index).paged?.park(until: .due)
        putCounters(index, output)
        requestScan(index, output)
    }

    /// Whether the queue's paged entries may have gaps, which a sweep leaves behind.
    func maySweep(_ index: Int32) -> Bool {
        version.sweepsPagedEntries && sessions[index].pointee.kind == .stored
            && sessions[index].pointee.role.isClient
    }

    /// A sweep rests while the client is connected, because messages then do not expire here.
    func isSweeping(_ index: Int32) -> Bool {
        !sessions[index].pointee.isConnected
            && sessions[index].pointee.queue?.paged?.sweep.isRunning == true
    }

    /// Starts a sweep if it can find something. Besides a queue that needs room, one that has
    /// doubled is swept, so that expired messages cannot pile up below a high limit.
    func sweep(_ index: Int32, _ queue: SessionQueue, needsRoom: Bool, _ output: MachineOutput) {
        guard !sessions[index].pointee.isConnected, let paged = queue.paged else { return }
        if needsRoom || hasDoubled(index, queue), !paged.sweep.isRunning,
            paged.sweep.time <= time.milliseconds
        {
            paged.sweep.start(until: paged.end)
            paged.unpark()
            putCounters(index, output)
        }
        if paged.sweep.isRunning { requestScan(index, output) }
    }

    /// True for one insert while a queue grows from one power of two to the next. Its length would
    /// not do: a sweep can return that to just below a power of two, and the next insert would
    /// sweep again.
    private func hasDoubled(_ index: Int32, _ queue: SessionQueue) -> Bool {
        guard queue.messages >= InboxLimits.residentEntriesOffline else { return false }
        guard version.sweepsAtLimits else { return queue.messages.nonzeroBitCount == 1 }
        let exponent = UInt32.bitWidth - 1 - queue.messages.leadingZeroBitCount
        return sessions[index].pointee.nextSequence.trailingZeroBitCount >= exponent
    }

    /// On the leader, has a queue read if its scan is due.
    func requestScan(_ index: Int32, _ output: MachineOutput) {
        guard leaderTerm != nil, needsScan(index) else { return }
        expiryScans.add(sessions[index].pointee.bucket)
        startScans(output)
    }

    /// Call this after every read, because any of them can make room.
    func continueScans(after token: UInt64, _ output: MachineOutput) {
        expiryScans.endRead(token)
        startScans(output)
    }

    private func needsScan(_ index: Int32) -> Bool {
        if isSweeping(index) { return sessions[index].pointee.queue?.paged?.loading == .idle }
        guard !sessions[index].pointee.isConnected, scanTime(index) == .due else { return false }
        guard let queue = sessions[index].pointee.queue else { return true }
        return queue.paged?.loading == .idle
            && queue.residentCount < InboxLimits.residentEntriesOffline
    }

    private var mayScan: Bool { expiryScans.mayRead && hasRoomForRead }

    private func startScans(_ output: MachineOutput) {
        while mayScan, let bucket = expiryScans.nextBucket() {
            sessions.forEach(inBucket: Int(bucket)) { index in
                guard needsScan(index) else { return }
                guard mayScan else { return expiryScans.add(bucket) }
                guard let paged = queue(index).paged else { return }
                let oldest = (paged.first..<paged.end).prefix(InboxLimits.residentEntriesOffline)
                let (sequences, pages) =
                    paged.sweep.isRunning ? paged.nextRead(wanted: paged.span) : (oldest, 1)
                expiryScans.beginRead(readRows(sequences, pages: pages, paged, of: index, output))
            }
        }
    }
}
