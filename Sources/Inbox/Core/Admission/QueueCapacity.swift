/// A queue's effective limits: 0 is treated as unlimited and the node's budget is applied.
package struct QueueCapacity: Equatable, Sendable {
    /// Both leave room for `allowForExpired` and `addHeadroom`.
    static var unlimitedMessages: UInt64 { UInt64(UInt32.max / 2) }
    static var unlimitedBytes: UInt64 { UInt64(Int64.max) }

    package internal(set) var messages: UInt64
    package internal(set) var bytes: UInt64
    /// A queue that already holds more bytes accepts nothing.
    private(set) var budgetBytes: UInt64
    /// Whether the tenant has no space even for a first message, unless it can be delayed.
    private(set) var isClosed: Bool

    @inline(__always)
    init(
        _ limits: QueueLimits, isConnected: Bool, _ backlogBytesMax: UInt64?,
        _ level: TenantStorageLevel?
    ) {
        let isWithinLimit = level ?? .withinLimit == .withinLimit
        let budgetFree =
            switch (isWithinLimit, isConnected) {
            case (true, true): InboxLimits.budgetFreeBytesConnected
            case (true, false): InboxLimits.budgetFreeBytesOffline
            case (false, true): InboxLimits.budgetFreeBytesAtLimit
            case (false, false): UInt64(0)
            }
        messages = limits.messagesMax == 0 ? Self.unlimitedMessages : UInt64(limits.messagesMax)
        bytes = limits.bytesMax == 0 ? Self.unlimitedBytes : limits.bytesMax
        budgetBytes = max(min(backlogBytesMax ?? .max, Self.unlimitedBytes), budgetFree)
        isClosed = !isWithinLimit && !isConnected
    }

    /// A queue beyond twice its limits is full even if all its earlier messages have expired.
    mutating func allowForExpired() {
        messages *= 2
        bytes = min(2 * bytes, Self.unlimitedBytes)
    }

    mutating func addHeadroom() {
        messages += InboxLimits.headroomMessages
        bytes += InboxLimits.headroomBytes
        budgetBytes += InboxLimits.headroomBytes
        isClosed = false
    }
}
