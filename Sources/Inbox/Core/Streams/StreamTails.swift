import RangeAPI

/// The `StreamTail` queries that wait for a partition's next message. Only the leader has any.
///
/// A machine has no timer, so a worker ends its wait by sending its next query. Owned by a
/// `StreamLog`, and bounded by `StreamLimits.tailsMax`.
struct StreamTails {
    typealias Waiter = (query: StreamTail, ticket: QueryTicket)

    /// The tags of the messages just before the open segment, if this replica has appended them.
    var sealedTags: [UInt32] = []
    private var waiters: [Waiter] = []

    var isEmpty: Bool { waiters.isEmpty }

    /// Returns the queries that must not wait. A repeated one has waited long enough.
    mutating func add(_ new: Waiter) -> [Waiter] {
        let earlier = waiters.firstIndex { $0.query.worker == new.query.worker }
        guard let at = earlier ?? (waiters.count < StreamLimits.tailsMax ? nil : 0) else {
            waiters.append(new)
            return []
        }
        let old = waiters.remove(at: at)
        if old.query == new.query { return [old, new] }
        waiters.append(new)
        return [old]
    }

    mutating func takeAll() -> [Waiter] { exchange(&waiters, with: []) }
}
