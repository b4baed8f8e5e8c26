/// The queries to one replica that wait for a quorum to confirm its leadership.
struct DeferredQueries {
    /// The queries received in this turn.
    var new: [WaitingQueries.Item] = []
    /// Queries that wait for a read permit, in ascending order of request number.
    var waiting: [WaitingQueries] = []
    /// The number of the last read-index request.
    var lastRead: UInt64 = 0
}
