/// Counts the wills in a range's outboxes by tenant and bucket; see `InboxQuery.pendingWills`.
///
/// Derived from the outboxes at the first query, so it costs nothing in a range that gets none. It
/// has at most one entry for each will.
struct PendingWills {
    private var counts: [UInt64: Int]?

    var isCounting: Bool { counts != nil }

    /// The caller must then add the wills that are pending.
    mutating func beginCounting() { counts = [:] }

    mutating func add(_ count: Int, tenant: UInt32, bucket: UInt16) {
        guard isCounting else { return }
        let key = Self.key(tenant, bucket)
        let sum = (counts?[key] ?? 0) + count
        counts?[key] = sum > 0 ? sum : nil
    }

    func contains(tenant: UInt32, bucket: UInt16) -> Bool {
        counts?[Self.key(tenant, bucket)] != nil
    }

    private static func key(_ tenant: UInt32, _ bucket: UInt16) -> UInt64 {
        UInt64(tenant) << 16 | UInt64(bucket)
    }
}
