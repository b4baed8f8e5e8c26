import Base
import RangeAPI

/// Handles deadlines in range time: message expiry, delayed wills and session expiry.
extension InboxMachine {
    /// Returns the earliest deadline of a record in range time, or `UInt64.max` if it has none.
    ///
    /// Message expiry is rounded up to whole seconds, so a long queue is scanned at most once per
    /// second. Message expiry is suspended while the session is attached, because a QoS 2 message
    /// that was sent must not expire [MQTT-4.3.3-7] and only the owner knows which messages were
    /// sent. The owner drops a message that expires before it is sent, and acknowledges it like any
    /// other finished entry.
    func due(_ index: Int32) -> UInt64 {
        let session = sessions[index]
        var due = session.pointee.expiryDeadline ?? .max
        if !session.pointee.isConnected {
            let next = min(session.pointee.queue?.nextExpiry ?? .max, scanTime(index).deadline)
            if next != .max { due = min(due, next / 1000 * 1000 + (next % 1000 == 0 ? 0 : 1000)) }
        }
        if let at = session.pointee.bytes.will?.dueAt, at != 0 { due = min(due, at) }
        if let extras = session.pointee.extras {
            if let first = extras.idempotency.first { due = min(due, first.expiresAt) }
            if extras.handOver == nil { due = min(due, extras.discarded?.dueAt ?? .max) }
            if let stream = extras.stream { due = min(due, stream.due) }
            if let next = extras.nextDelayed(dateOffset: dateOffset) { due = min(due, next.due) }
            due = min(due, extras.group.declared?.removalTime ?? .max)
        }
        return min(due, sourcesExpireAt(index))
    }

    /// Arms the record's timer for its earliest deadline.
    func schedule(_ index: Int32) {
        let due = due(index)
        if due != .max { sessions.schedule(index, due: due) }
    }

    /// Makes a full step of a stream's deletions count as much as a full step of a queue's.
    private static var streamRowWeight: Int {
        Int(InboxLimits.discardedRowsPerStep / StreamLimits.deletedRowsPerStep)
    }

    /// Processes one batch of due records. All replicas select the same batch: a record counts only
    /// if its timer matches its exact deadline, and records are ordered by deadline and
    /// incarnation.
    func processDue(_ position: ApplyPosition, _ output: MachineOutput) {
        var done = 0
        while done < InboxLimits.dueSessionsPerApply, let first = sessions.firstScheduled,
            first.due <= time.milliseconds
        {
            sessions.unschedule(first.session)
            if let queue = sessions[first.session].pointee.queue, queue.nextExpiry != .max {
                queue.findNextExpiry()
            }
            if due(first.session) == first.due {
                // A full step of row deletions counts as a quarter of the batch.
                let rows =
                    deleteDiscardedRows(first.session, output)
                    + Self.streamRowWeight * reviewStream(first.session, output)
                processDue(first.session, position, output)
                done +=
                    1 + rows * InboxLimits.dueSessionsPerApply / 4
                    / Int(InboxLimits.discardedRowsPerStep)
            } else {
                schedule(first.session)
            }
        }
        reportExpired(output)
    }

    private func processDue(
        _ index: Int32, _ position: ApplyPosition, _ output: MachineOutput
    ) {
        let now = time.milliseconds
        let session = sessions[index]
        removeExpiredEntries(index, output)
        markScanIfDue(index, output)
        removeKeys(of: index, expiringBy: now, output)
        removeWithdrawnDeclaration(index, output)
        publishDelayed(index, position, output)
        var changesMeta = false
        if let at = session.pointee.bytes.will?.dueAt, at != 0, at <= now {
            settleDueWill(index, position, output)
            changesMeta = true
        }
        if let deadline = session.pointee.expiryDeadline, deadline <= now {
            settleDueSession(index, position, output)
            changesMeta = true
        }
        if sourcesExpireAt(index) <= now { reviewEndedGroup(index, output) }
        schedule(index)
        trim(index)
        if changesMeta || session.pointee.kind == .residue { putMetaOrRemove(index, output) }
    }

    /// The caller must call `reportExpired` before the end of the machine's call.
    func removeExpiredEntries(_ index: Int32, _ output: MachineOutput) {
        guard !sessions[index].pointee.isConnected,
            let queue = sessions[index].pointee.queue, queue.nextExpiry <= time.milliseconds
        else { return }
        var expired: [UInt64] = []
        var dropped = 0
        var oldest: SessionQueue.Entry?
        for entry in queue.entries[queue.head...]
        where !entry.isRemoved && !entry.isReleased && isExpired(entry) {
            expired.append(entry.sequence)
            // A member that holds an entry delivers or counts it.
            guard sessions[index].pointee.leases?.isLeased(entry.sequence) != true else { continue }
            dropped += 1
            oldest = oldest ?? entry
        }
        if let oldest, let report = dropReport(index, .messageExpired, dropped) {
            var page = EntryPage()
            add(oldest, of: index, to: &page)
            // The key with the record comes last.
            expiryReports.add(
                report, key: page.keys.last ?? [], isShared: oldest.body >= 0, bytes: page.bytes)
        }
        for sequence in expired {
            if let at = queue.index(of: sequence) { removeEntry(index, at, output) }
        }
        queue.findNextExpiry()
        loadPagedEntries(index, output)
    }

    /// Reads the topics of the messages that this call has removed as expired.
    func reportExpired(_ output: MachineOutput) {
        guard expiryReports.hasAdded else { return }
        lastReadToken += 1
        let keys = expiryReports.beginRead(lastReadToken)
        guard !keys.isEmpty else { return completeExpiryRead(lastReadToken, [], output) }
        output.readDeleted(lastReadToken, keys: keys)
    }

    func completeExpiryRead(_ token: UInt64, _ values: [[UInt8]?], _ output: MachineOutput) {
        for report in expiryReports.complete(token, values) {
            output.sendBuffer.send(.inboxDropped, to: options.home) { report.encode(into: &$0) }
        }
    }

    /// Removes idempotency keys. `moment` is in milliseconds of range time.
    func removeKeys(of index: Int32, expiringBy moment: UInt64, _ output: MachineOutput) {
        guard let extras = sessions[index].pointee.extras else { return }
        while let first = extras.idempotency.first, first.expiresAt <= moment {
            beginKey(index, .idempotency, first.key)
            delete(output)
            extras.idempotency.removeFirst()
        }
    }
}
