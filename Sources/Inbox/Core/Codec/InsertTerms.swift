import Base

/// The conditions under which queues accept one message, as determined by the publisher's node.
///
/// The terms are carried in the insert command, so all replicas make the same decision and the
/// queues of offline sessions pick up changed settings. Inserts in format 1 logs have no terms.
/// They are applied with each queue's stored limits and never start paging.
package struct InsertTerms: Equatable, Sendable {
    package var limits: QueueLimits
    /// A queue that holds more bytes is over its share of the tenant's space for queued bytes.
    package var backlogBytesMax: UInt64
    package var tenantLevel: TenantStorageLevel
    /// The publisher waits for the outcome, so it can be slowed.
    package var isAwaited: Bool
    /// If the queue of an offline subscriber is full, the publisher is made to wait instead of
    /// being refused.
    package var holdsWhenFull: Bool
    /// The publisher's node has no route lease, so a receiver may have unsubscribed long ago. Only
    /// QoS 0 is routed like that. Set from `ClusterVersion.isolation`.
    package var hasStaleRoutes = false
    /// The limits that are only defaults. A queue outgrows them rather than lose a message. Before
    /// `ClusterVersion.growsOfflineQueues`, only that of a connected subscriber does.
    package var mayOutgrowMessages = false
    package var mayOutgrowBytes = false

    package init(
        limits: QueueLimits, backlogBytesMax: UInt64 = .max,
        tenantLevel: TenantStorageLevel = .withinLimit, isAwaited: Bool = false,
        holdsWhenFull: Bool = false
    ) {
        self.limits = limits
        self.backlogBytesMax = backlogBytesMax
        self.tenantLevel = tenantLevel
        self.isAwaited = isAwaited
        self.holdsWhenFull = holdsWhenFull
    }

    /// `limits` without those that are only defaults.
    package var explicitLimits: QueueLimits {
        QueueLimits(
            messagesMax: mayOutgrowMessages ? 0 : limits.messagesMax,
            bytesMax: mayOutgrowBytes ? 0 : limits.bytesMax, policy: limits.policy,
            dropsOldestQoS0: limits.dropsOldestQoS0)
    }

    /// limits 9 bytes | backlog bytes max u64 | flags u8 (1 awaited, 2 holds when full, bits 2 and
    /// 3 the tenant's level, 16 stale routes, 32 may outgrow messages, 64 may outgrow bytes)
    func encode(into writer: inout ByteWriter) {
        limits.encode(into: &writer)
        writer.append(bigEndian: backlogBytesMax)
        let flags: UInt8 = (isAwaited ? 1 : 0) | (holdsWhenFull ? 2 : 0) | (hasStaleRoutes ? 16 : 0)
        let growth: UInt8 = (mayOutgrowMessages ? 32 : 0) | (mayOutgrowBytes ? 64 : 0)
        writer.append(flags | growth | tenantLevel.rawValue << 2)
    }

    init(_ fields: inout FieldReader) {
        limits = QueueLimits(&fields)
        backlogBytesMax = fields.u64()
        let flags = fields.u8()
        isAwaited = flags & 1 != 0
        holdsWhenFull = flags & 2 != 0
        hasStaleRoutes = flags & 16 != 0
        mayOutgrowMessages = flags & 32 != 0
        mayOutgrowBytes = flags & 64 != 0
        tenantLevel = TenantStorageLevel(bits: flags >> 2)
    }
}
