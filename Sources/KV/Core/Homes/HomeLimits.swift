/// Limits on moving replicas between the workers of a node.
package enum HomeLimits {
    /// The moves in progress on one node. Each holds the entries that are committed while its
    /// replica is being loaded.
    package static let movesMax = 4
    /// A leader with more keys or bytes than this lets another node lead while it moves, because
    /// loading it would pause the range for longer than two changes of leader do.
    package static let smallKeysMax: UInt64 = 10_000
    package static let smallBytesMax: UInt64 = 8 << 20
}
