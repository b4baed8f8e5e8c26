/// The state of a node at the start of a worker's turn. All that the worker writes in that turn
/// must obey it, or something newer.
struct TurnStamp: Equatable {
    /// In simulated milliseconds.
    var time = 0
    /// That of the node's configuration. It is 0 until a tenant's policy has changed.
    var revision: UInt64 = 0
}
