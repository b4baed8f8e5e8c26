import Base
import RangeAPI

/// The memory usage of an inbox range, for diagnostics and tests.
package struct InboxMetrics: Sendable {
    /// The number of records of all kinds.
    package var sessions = 0
    /// The bytes of the records' cells, table slots, timers and allocations, excluding queues and
    /// extras.
    package var sessionBytes = 0
    /// The number of records with a queue, and the number with a will, an outbox or intents.
    package var queues = 0
    package var extras = 0
    /// The bytes of the queues' index entries, excluding their messages.
    package var queueBytes = 0
    /// The number of bodies that several queues share.
    package var bodies = 0
    package var owners = 0
    /// The bytes of the owners' cells and table slots, including client IDs and principals.
    package var ownerBytes = 0
    /// The number of records with pending outbox entries or intents.
    package var unfinished = 0
}

extension InboxMachine {
    /// Bytes of one owner's cell.
    package static var ownerCellBytes: Int { MemoryLayout<OwnerTable.Owner>.stride }

    /// Bytes of the cells of one session and its connection.
    package static var connectedSessionBytes: Int {
        MemoryLayout<Session>.stride + MemoryLayout<SessionConnection>.stride
    }

    /// Bytes of owners, client ids and principals included.
    package var ownerBytes: Int { owners.byteCount }

    /// The bytes of the records' cells, table slots and timers, excluding the records' own
    /// allocations. Does not iterate over the records.
    package var recordBytes: Int { sessions.byteCount + connections.byteCount + packed.byteCount }

    /// Iterates over all records, so do not call this in every turn.
    package var metrics: InboxMetrics {
        var metrics = InboxMetrics()
        metrics.sessions = sessions.count
        metrics.bodies = bodies.count
        metrics.owners = owners.count
        metrics.ownerBytes = owners.byteCount
        metrics.unfinished = work.count
        metrics.sessionBytes = sessions.byteCount
        sessions.forEach { index in
            let session = sessions[index]
            // Assume that the allocator adds 8 bytes of overhead and rounds up to 16 bytes.
            metrics.sessionBytes += (session.pointee.bytes.byteCount + 8 + 15) / 16 * 16
            if let queue = session.pointee.queue {
                metrics.queues += 1
                metrics.queueBytes +=
                    (queue.entries.capacity + (queue.paged?.recent.capacity ?? 0))
                    * MemoryLayout<SessionQueue.Entry>.stride
            }
            if session.pointee.extras != nil { metrics.extras += 1 }
        }
        return metrics
    }

    /// The number of persistent sessions of all tenants.
    package var storedSessions: UInt64 { tenantCounts.reduce(0) { $0 + $1.stored } }

    /// Returns the replicated state of a record as text, for comparing replicas. Returns nil if the
    /// record does not exist.
    package func describe(_ session: SessionName) -> String? {
        let index = find(session)
        guard index >= 0 else { return nil }
        unpackQueue(index)
        defer { packQueues() }
        var lines = ["\(summary(index))"]
        sessions[index].pointee.bytes.forEachSubscription {
            lines.append("\($0)")
            return true
        }
        lines.append(
            "next \(sessions[index].pointee.nextSequence) \(sessions[index].pointee.nextNumber)")
        if let queue = sessions[index].pointee.queue {
            for entry in queue.entries[queue.head...] where !entry.isRemoved {
                lines.append(
                    "\(entry.sequence) \(entry.flags) \(entry.expiresAt) \(entry.byteCount)")
            }
            if let paged = queue.paged {
                lines.append("paged \(paged.first..<paged.end) and \(paged.recent.count) recent")
                lines.append("\(paged.gaps) \(paged.sweep)")
                if paged.scanTime != .never { lines.append("\(paged.scanTime)") }
            }
        }
        if let will = sessions[index].pointee.bytes.will { lines.append("\(will)") }
        if let extras = sessions[index].pointee.extras {
            for intent in extras.intents.all() {
                lines.append("\(intent.number) \(intent.isAddition) \(intent.incarnation)")
                lines.append("\(intent.subscription) \(intent.carrier)")
            }
            lines.append("\(extras.inbound) \(Array(extras.sources.all)) \(extras.outbox)")
            lines.append("\(extras.group.taken) \(extras.group.members)")
            if let discarded = extras.discarded { lines.append("\(discarded)") }
            if let handOver = extras.handOver { lines.append("\(handOver)") }
            if !extras.formerGroups.isEmpty { lines.append("\(extras.formerGroups)") }
            if let mount = extras.mount { lines.append("\(mount.movedAt) \(mount.setAside.runs)") }
        }
        return lines.joined(separator: "\n")
    }
}
