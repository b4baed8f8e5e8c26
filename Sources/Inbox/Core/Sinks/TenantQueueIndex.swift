/// Finds the queues of sinks for all tenants that have messages, and the readers that wait for one.
///
/// Invariant: `candidates` has every such queue with messages. A listing removes the empty ones, so
/// replicas differ, and no command may depend on this index. Bounded by the range's records and by
/// `waitingMax`.
struct TenantQueueIndex {
    /// As many as all sinks have partitions by default. A reader that is displaced only waits until
    /// its next query.
    private static var waitingMax: Int { 1_024 }

    private(set) var candidates: Set<Int32> = []
    /// Leader only: the last query of each partition that has a waker, oldest first.
    private var waiting: [TenantBacklogQuery] = []

    mutating func add(_ record: Int32) { candidates.insert(record) }

    mutating func remove(_ record: Int32) { candidates.remove(record) }

    mutating func wait(_ query: TenantBacklogQuery) {
        waiting.removeAll { $0.partition == query.partition && $0.queueID == query.queueID }
        if waiting.count >= Self.waitingMax { waiting.removeFirst() }
        waiting.append(query)
    }

    /// Returns the reader that waits for this queue, and forgets it.
    mutating func takeWaker(of clientID: UnsafeRawBufferPointer, in tenant: UnsafeRawBufferPointer)
        -> TenantBacklogQuery.Waker?
    {
        waiting.firstIndex { $0.selects(clientID, in: tenant) }.flatMap {
            waiting.remove(at: $0).waker
        }
    }

    mutating func forgetWakers() { waiting = [] }
}
