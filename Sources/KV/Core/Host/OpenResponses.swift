import Base

/// The responses that a host has not sent yet. Stored inline in a `RangeHost`.
struct OpenResponses: ~Copyable {
    /// The queries that machines have not responded to.
    var tickets = TicketTable()
    /// Results of the batch that is being applied.
    var results = ByteWriter(capacity: 4096)
    var slow: SlowQueries

    init(node: NodeID) { slow = SlowQueries(node: node) }
}
