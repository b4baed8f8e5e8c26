import Base
import RangeAPI

/// Removes entries from queues.
extension InboxMachine {
    func acknowledge(
        _ command: AcknowledgeCommand, _ position: ApplyPosition, _ output: MachineOutput
    ) {
        guard version.movesMountPoints || isKnownToVersion(command) else {
            return output.result.append(status: .malformed)
        }
        var result = BatchResult(statuses: [])
        for item in command.items {
            result.statuses.append(acknowledge(command.tenant, item, output))
        }
        output.result.append(status: .ok)
        result.encode(into: &output.result)
    }

    private func isKnownToVersion(_ command: AcknowledgeCommand) -> Bool {
        !command.concernsMove && (version.hasGroupFailures || !command.reportsFailure)
    }

    private func acknowledge(
        _ tenant: [UInt8], _ item: AcknowledgeCommand.Item, _ output: MachineOutput
    ) -> InboxStatus {
        let index = find(SessionName(tenant: tenant, clientID: item.clientID))
        guard index >= 0, sessions[index].pointee.hasQueue else { return .noSession }
        let session = sessions[index]
        let isGroup = session.pointee.kind == .group
        guard isGroup || item.ownerEpoch.rawValue == session.pointee.ownerEpoch else {
            return .staleOwner
        }
        if isGroup { endLeases(item, index) }
        guard let queue = session.pointee.queue else { return .ok }
        var setsAside = false
        for entry in item.entries[removeOldest(item.entries, index, queue, output)...] {
            guard let at = queue.index(of: entry.sequence) else { continue }
            switch entry.kind {
            case .acknowledged: removeEntry(index, at, output)
            case .pubrecReceived:
                if isGroup {
                    removeEntry(index, at, output)
                } else if queue.entries[at].qos == 2, !queue.entries[at].isReleased {
                    releaseEntry(index, at, output)
                }
            case .released: if isGroup { returnEntry(index, at, output) }
            case .rejected: session.pointee.leases?.reject(entry.sequence)
            case .failedAlone: session.pointee.leases?.confirmFailure(of: entry.sequence)
            case .setAside: setsAside = !isGroup
            case .receivedEarlier: if !isGroup { finishReceived(at: at, of: index, queue, output) }
            }
        }
        if setsAside { setAside(item.entries, of: index, queue, output) }
        resumeDelivery(index, output)
        if !isGroup { trim(index) }
        return .ok
    }

    /// Ends a lease even if its entry is gone, so that the member regains its credit.
    ///
    /// The acknowledgement of a closed connection can arrive after its entry was leased again. The
    /// key must then stay with the new holder, which is working on its copy.
    private func endLeases(_ item: AcknowledgeCommand.Item, _ index: Int32) {
        guard let leases = sessions[index].pointee.leases else { return }
        let sender = sessions[index].pointee.hasKeys ? item.memberToken : nil
        for entry in item.entries where entry.kind != .failedAlone {
            if entry.kind == .acknowledged {
                leases.forgetFailures(of: entry.sequence, isAccepted: true)
            }
            if let sender, let holder = leases.holder(of: entry.sequence), holder.token != sender {
                continue
            }
            leases.forget(entry.sequence)
        }
    }

    /// Does the work of `removeEntry` for the leading acknowledgements that finish the queue's
    /// oldest entries in order, as nearly all do. Returns their number.
    private func removeOldest(
        _ acknowledged: [AcknowledgeCommand.Entry], _ index: Int32, _ queue: SessionQueue,
        _ output: MachineOutput
    ) -> Int {
        guard acknowledged.count > 1 else { return 0 }
        beginKey(index, .entry, 0)
        var count = 0
        queue.removeOldest { sequence in
            // The newest entry is left to `removeEntry`, which also stores the counters.
            guard count < acknowledged.count, acknowledged[count].sequence == sequence,
                acknowledged[count].kind == .acknowledged,
                sequence + 1 != sessions[index].pointee.nextSequence
            else { return false }
            key.patch(bigEndian: sequence, at: key.count - 8)
            delete(output)
            count += 1
            return true
        }
        return count
    }

    /// Removes an entry from the queue and from the store.
    func removeEntry(_ index: Int32, _ at: Int, _ output: MachineOutput) {
        guard let queue = sessions[index].pointee.queue else { return }
        let entry = queue.entries[at]
        beginKey(
            index, entry.isReleased && sessions[index].pointee.kind != .group ? .inFlight : .entry,
            entry.sequence)
        delete(output)
        if entry.isReleased, sessions[index].pointee.kind == .group {
            clearTaker(index, entry.sequence, output)
        }
        releaseBody(entry.body, output)
        queue.remove(at: at)
        if entry.sequence + 1 == sessions[index].pointee.nextSequence {
            putCounters(index, output)
        }
    }

    /// Handles PUBREC: deletes the message and keeps only the entry's sequence number and flags.
    func releaseEntry(_ index: Int32, _ at: Int, _ output: MachineOutput) {
        guard let queue = sessions[index].pointee.queue else { return }
        let entry = queue.entries[at]
        beginKey(index, .entry, entry.sequence)
        delete(output)
        releaseBody(entry.body, output)
        queue.release(at: at)
        beginKey(index, .inFlight, entry.sequence)
        beginValue()
        value.append(queue.entries[at].flags)
        put(output)
    }

    func releaseBody(_ body: Int32, _ output: MachineOutput) {
        guard body >= 0 else { return }
        bodies[body].pointee.count -= 1
        guard bodies[body].pointee.count == 0 else { return }
        key.removeAll()
        InboxKeys.appendBody(
            &key, bucket: bodies[body].pointee.bucket, id: bodies[body].pointee.id)
        delete(output)
        bodies.remove(body)
    }

    /// Removes all entries of a queue and returns the number of messages that it held.
    func removeQueue(_ index: Int32, keepsRows: Bool = false, _ output: MachineOutput) -> Int {
        unpackQueue(index)
        let session = sessions[index]
        guard let queue = session.pointee.queue else { return 0 }
        let messages = Int(queue.messages)
        // Only entries that were set aside leave so many in memory. Their rows go in steps.
        let defersRows =
            !keepsRows && queue.residentCount > InboxLimits.residentEntriesConnected
            && version.movesMountPoints && session.pointee.kind == .stored
            && queue.isDense(end: session.pointee.nextSequence)
        var at = queue.head
        while at < queue.entries.count {
            let entry = queue.entries[at]
            at += 1
            if entry.isRemoved { continue }
            if !keepsRows, !defersRows, !entry.isReleased || session.pointee.kind == .group {
                beginKey(index, .entry, entry.sequence)
                delete(output)
            }
            if entry.isReleased {
                beginKey(index, .inFlight, entry.sequence)
                delete(output)
            }
            releaseBody(entry.body, output)
        }
        if let paged = queue.paged { discard(paged, of: index, output) }
        if defersRows, let oldest = queue.oldestSequence {
            discardRows(oldest..<session.pointee.nextSequence, of: index)
        }
        queue.releaseUsage()
        session.pointee.queue = nil
        return messages
    }
}
