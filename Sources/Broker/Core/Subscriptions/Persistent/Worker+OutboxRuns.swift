import Base
import Inbox
import KV
import MQTT
import Policy

/// Lets the retained messages of a client's outbox share their commits.
///
/// ```
///   1  due     commit ──> routes ──> fan-out
///   2  early   commit ──> routes ──────────> due ──> fan-out
///   3  early   commit ──> routes ──────────────────────────> due ──> fan-out
/// ```
/// When a retained message starts, the queued messages behind it join its `PublishLine`. Together
/// they are a run. They also stay in the `OutboxDispatchQueue`, which still gives each its turn.
/// After any failure, the early tasks are withdrawn, and their messages start again in order.
///
/// A retain range ignores a message that is older than its outbox's latest, so it must never apply
/// a run with a gap. A run is therefore proposed at once, ends at the first refused proposal, and
/// has `CommandTimeout.shared`.
extension Worker {
    /// Starts the messages behind `first`, a retained message that has just joined its line.
    @inline(never)
    func startRun(after first: OutboxTask, _ tenant: TenantSlot) {
        let identity = first.source.identity
        guard outboxQueues[identity]?.allowsRun(after: first.source.sequence) == true,
            !first.holdsLane, first.ready?.mayJoinRun == true, !nodeLoad.isDiskFull,
            !limitsRetained(tenant), let line = lines.line(ofOutbox: identity),
            let queued = outboxQueues[identity]?.queue.prefix(while: \.mayJoinRun),
            let last = queued.lastIndex(where: \.isRetained)
        else { return }
        first.isInRun = true
        for ready in queued[...last] {
            guard lines.hasFewRetained(inTenantOf: line), !isRouteBacklogHigh else { return }
            let task = OutboxTask(publisher: ready.publisher, source: ready.source)
            task.ready = ready
            task.isInRun = true
            outboxQueues[identity]?.addEarly(task)
            ready.record.withUnsafeBytes { record in
                var message = Message(record: record, tenant: tenant)
                publish(&message, .outbox(task))
            }
            if task.turn == .withdrawn { return }
        }
    }

    /// Each commit in flight reserves quota, even if it only replaces a message. A run could thus
    /// exceed a limit that single messages keep, and an outbox cannot tell its publisher.
    private func limitsRetained(_ slot: TenantSlot) -> Bool {
        let tenant = tenants[slot]
        return tenant.pointee.settings.totalRetainTopics != 0
            || tenant.pointee.settings.totalRetainMessageSpaceBytes != 0
            || tenant.pointee.settings.totalRetainedMessagesPerSecond != 0
            || tenant.pointee.settings.totalRetainedBytesPerSecond != 0
    }

    /// Handles a task whose commit or route query has failed before its turn.
    func failEarly(_ task: OutboxTask) {
        guard task.turn == .early else { return }
        outboxQueues[task.source.identity]?.withdrawEarly(from: task.source.sequence)
    }

    /// Continues a line whose first task may have become due, or may have been withdrawn.
    func resumeLine(ofOutbox identity: UInt64) {
        guard let first = lines.line(ofOutbox: identity)?.first else { return }
        settle(first, as: first.state)
    }
}

extension OutboxReadyMessage {
    /// Whether this is a client's small publish, for which `startOutbox` has no special step.
    fileprivate var mayJoinRun: Bool {
        !isWill && !isOvertaken && QueueRole(publisher.clientID) == .client
            && record.count <= LargePacketGate.smallBytesMax
            && DelayCommand(outboxEntry: record) == nil
    }

    /// Requires `mayJoinRun`, because other entries are no message records.
    fileprivate var isRetained: Bool {
        record.withRawSpan { MessageRecordView(trusted: $0).fields.retain }
    }
}
