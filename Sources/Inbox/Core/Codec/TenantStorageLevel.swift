/// How a tenant's queued bytes compare with its limit, which is the smaller of its quota and its
/// share of the node's budget. The publisher's node determines it for each message.
///
/// Limits per queue cannot stop a tenant with many small queues, so the level overrides the size
/// that every queue may otherwise reach. Only `withinLimit` is sent before
/// `ClusterVersion.isolation`.
package enum TenantStorageLevel: UInt8, Sendable {
    case withinLimit = 0
    /// Only queues with a connected subscriber accept messages, and they slow their publishers.
    case atLimit = 1
    /// No queue accepts messages.
    case beyondLimit = 2

    /// The level for a queue whose reader fetches its messages. It never counts as connected, and
    /// would otherwise be closed at the limit although it is being read.
    package var forFetchedQueue: TenantStorageLevel { self == .atLimit ? .withinLimit : self }

    /// Decodes the two lowest bits.
    init(bits: UInt8) { self = TenantStorageLevel(rawValue: bits & 3) ?? .beyondLimit }
}
