import Base
import KV

/// Expires the messages of parked queues, from `ClusterVersion.retention` on.
///
/// ```
///   all replicas: the queue's `ScanTime` passes, and becomes `due`
///   leader:       reads the oldest rows, and proposes `pageIn`
///   all replicas: remove the expired entries, and park the rest with a new `ScanTime`
/// ```
/// Paged entries have no gaps, so the entries before an expired one stay in memory.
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
        guard sessions[index].pointee.connection < 0, scanTime(index).deadline <= time.milliseconds
        else { return }
        queue(index).paged?.park(until: .due)
        putCounters(index, output)
        requestScan(index, output)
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
        guard sessions[index].pointee.connection < 0, scanTime(index) == .due else { return false }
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
                let token = readRows(oldest, pages: 1, paged, of: index, output)
                expiryScans.beginRead(token)
            }
        }
    }
}
