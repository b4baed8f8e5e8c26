import Base

/// A query for the messages of one tenant's queue in a sink for all tenants. Its response is a
/// `RecordsResponse`, or `noSession` if the queue has another incarnation.
///
/// It returns only entries that are in memory, because a `FinishCommand` can remove no others. The
/// response is therefore empty while the leader loads the next ones. It never skips an entry.
/// ```
///   tenant s16 | queue ID s16 | incarnation u64 | first sequence u64 | limit u32 | bytes max u32
/// ```
package struct TenantFetchQuery: Equatable, Sendable, WireRecord {
    package private(set) var queue: SessionName
    private(set) var incarnation: UInt64
    private(set) var first: UInt64
    private(set) var limit: Int
    /// The response ends with the message that reaches this size.
    private(set) var bytesMax: Int

    package init(
        queue: SessionName, incarnation: UInt64, from first: UInt64, limit: Int, bytesMax: Int
    ) {
        self.queue = queue
        self.incarnation = incarnation
        self.first = first
        self.limit = min(max(limit, 1), InboxLimits.listPageMax)
        self.bytesMax = min(max(bytesMax, 1), InboxLimits.listPageBytes)
    }

    package static var blank: Self {
        Self(queue: .blank, incarnation: 0, from: 0, limit: 1, bytesMax: 1)
    }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&queue)
        wire.field(&incarnation)
        wire.field(&first)
        wire.number(&limit, .u32)
        wire.number(&bytesMax, .u32)
        wire.clamp(&limit, to: 1...InboxLimits.listPageMax)
        wire.clamp(&bytesMax, to: 1...InboxLimits.listPageBytes)
    }
}
