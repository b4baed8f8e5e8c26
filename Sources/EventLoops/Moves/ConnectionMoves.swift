/// A loop's state for the connections that move to or from it. Owned by the loop.
struct ConnectionMoves {
    /// The connections that leave for the cluster loop once their output has been sent.
    var leaving: [ConnectionID] = []
    /// The listener under which this loop keeps the connections that have moved to it.
    var adoptingListener: Int?
}
