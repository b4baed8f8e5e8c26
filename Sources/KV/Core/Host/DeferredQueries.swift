/// The queries to one replica that wait for a quorum to confirm its leadership.
struct DeferredQueries {
    /// The queries received since the last read-index request.
    var new: [WaitingQueries.Item] = []
    /// Queries that wait for a read permit, in ascending order of request number.
    var waiting: [WaitingQueries] = []
    /// The number of the last read-index request.
    var lastRead: UInt64 = 0
    /// Decides when the next request is sent. A `dist` replica serves queries under its lease, and
    /// paces its entries instead. `batches` counts the batches of commands in the next one.
    var pacer = RoundPacer()
    var batches = 0
    /// The last entry that had been applied when the last round started.
    var indexAtLastRound = UInt64.max
}
