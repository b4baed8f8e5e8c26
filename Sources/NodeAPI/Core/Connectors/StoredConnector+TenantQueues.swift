import Inbox
import Policy

/// What workers and readers both derive from the record of a sink for all tenants.
extension StoredConnector {
    package var origin: [UInt8] { SinkQueueID.origin(name: name, number: number) }

    /// The client IDs that its queue and its dead letters have in every tenant.
    package var tenantQueueID: [UInt8] { SinkQueueID.tenantQueue(origin: origin) }
    package var tenantLettersID: [UInt8] { SinkQueueID.tenantLetters(origin: origin) }

    /// Nil unless the sink serves all tenants.
    package var tenantQueueLimits: QueueLimits? {
        allTenants.map { QueueLimits(sinkBytes: $0.queueBytes, dropsOldest: $0.dropsOldest) }
    }
}

extension QueueLimits {
    /// The limits of a sink's queue. 0 bytes means that only the node's budget applies.
    package init(sinkBytes: UInt64, dropsOldest: Bool) {
        // No queue gets this long. With 0, `QUEUE_NEARLY_FULL` would be reported only once.
        self.init(
            messagesMax: .max / 2, bytesMax: sinkBytes,
            policy: dropsOldest ? .dropOldest : .backpressure)
    }
}
