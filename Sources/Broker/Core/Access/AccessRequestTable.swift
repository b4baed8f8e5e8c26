import Base

/// The cancellations of the logins and authorization checks that connections wait for, by session
/// index.
///
/// Owned by one worker. Holds at most one per connection, because a connection's packets wait with
/// it, and none for a closed connection.
struct AccessRequestTable {
    private var waiting: [Int32: Cancellation] = [:]
    /// Goes with the next request. It is reused until a request has to wait, so that an immediate
    /// result costs no allocation.
    private(set) var next = Cancellation()

    /// Records that the request that carried `next` has no result yet.
    mutating func wait(_ index: Int32) {
        waiting[index] = next
        next = Cancellation()
    }

    /// Ends the wait, because the result has arrived, is overdue, or the connection has closed.
    /// Cancels whatever is still queued for it.
    @inline(__always)
    mutating func end(_ index: Int32) {
        if !waiting.isEmpty { waiting.removeValue(forKey: index)?.cancel() }
    }
}
