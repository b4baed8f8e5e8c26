import Base

/// A query that has no response yet.
struct OpenQuery {
    var token: UInt64
    var store: StoreKind
    /// For a query to all ranges of an interval: the part of the interval that this entry still
    /// covers. For a query to one range, the start is the routing key and there is no end.
    var bounds: KeyBounds
    /// The index of the group of queries that share this token, or nil for a query to one range.
    var group: Int?
    /// The encoded query.
    var bytes: [UInt8]
    var askedAt: Instant
    var retryAt: Instant
    /// Send attempts since the last response, and the number of rejections.
    var attempts = 0
    var refusals = 0
}

/// Pending queries by request ID, and the number of responses that each group still expects.
///
/// ```
///   request: generation u32 | slot u32      a late response to a reused slot matches no query
/// ```
/// Holds at most `RangeLimits.openQueriesMax` queries.
struct QueryTable {
    private var slots: [OpenQuery?] = []
    private var generations: [UInt32] = []
    private var free: [Int] = []
    private var groups: [UInt32] = []
    private var freeGroups: [Int] = []
    private(set) var count = 0

    /// No query is due for a retry before this time. It is recomputed only when reached.
    var retryAt = Instant.distantFuture

    var isFull: Bool { count >= RangeLimits.openQueriesMax }

    mutating func insert(_ query: OpenQuery) -> UInt64 {
        count += 1
        retryAt = min(retryAt, query.retryAt)
        if let group = query.group { groups[group] += 1 }
        let slot: Int
        if let reused = free.popLast() {
            slot = reused
            slots[slot] = query
        } else {
            slot = slots.count
            slots.append(query)
            generations.append(0)
        }
        return request(slot)
    }

    private func request(_ slot: Int) -> UInt64 { UInt64(generations[slot]) << 32 | UInt64(slot) }

    private func slot(of request: UInt64) -> Int? {
        let slot = Int(request & 0xFFFF_FFFF)
        guard slot < slots.count, generations[slot] == UInt32(request >> 32) else { return nil }
        return slot
    }

    func query(_ request: UInt64) -> OpenQuery? {
        slot(of: request).flatMap { slots[$0] }
    }

    mutating func update(_ request: UInt64, _ change: (inout OpenQuery) -> Void) {
        guard let slot = slot(of: request), slots[slot] != nil else { return }
        change(&slots[slot]!)
        retryAt = min(retryAt, slots[slot]!.retryAt)
    }

    /// Gives a pending query a new request ID, so that responses to the old ID are ignored.
    mutating func renumber(_ request: UInt64) -> UInt64? {
        guard let slot = slot(of: request), slots[slot] != nil else { return nil }
        generations[slot] &+= 1
        return self.request(slot)
    }

    /// Removes a query. Returns it, with the number of queries still pending in its group.
    mutating func remove(_ request: UInt64) -> (query: OpenQuery, outstanding: UInt32)? {
        guard let slot = slot(of: request), let query = slots[slot] else { return nil }
        slots[slot] = nil
        generations[slot] &+= 1
        free.append(slot)
        count -= 1
        guard let group = query.group else { return (query, 0) }
        groups[group] -= 1
        if groups[group] == 0 { freeGroups.append(group) }
        return (query, groups[group])
    }

    /// Creates an empty group. The group is freed when its last query is removed.
    mutating func newGroup() -> Int {
        if let reused = freeGroups.popLast() { return reused }
        groups.append(0)
        return groups.count - 1
    }

    /// The IDs of the pending queries to a range, in slot order.
    func requests(to store: StoreKind, in bounds: KeyBounds) -> [UInt64] {
        slots.indices.filter { slot in
            guard let query = slots[slot], query.store == store else { return false }
            return bounds.contains(query.bounds.start)
        }.map(request)
    }

    /// Returns the requests that are due for a retry, and recomputes `retryAt`.
    mutating func takeDue(at now: Instant) -> [UInt64] {
        guard retryAt <= now else { return [] }
        var due: [UInt64] = []
        retryAt = .distantFuture
        for slot in slots.indices {
            guard let query = slots[slot] else { continue }
            if query.retryAt <= now {
                due.append(request(slot))
            } else {
                retryAt = min(retryAt, query.retryAt)
            }
        }
        return due
    }
}
