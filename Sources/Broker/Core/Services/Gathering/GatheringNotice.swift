/// The body of `MessageKind.gathering`, which the first worker of every other node gets.
///
/// A client may wait for a worker of any node, but only its own node can see that. A notice may be
/// lost, because both kinds are repeated while they hold.
package enum GatheringNotice: UInt8 {
    /// The sender's workers use the automatic interval.
    case gathers = 1
    /// A client of the sender needs low latency, so no node may use the automatic interval.
    case needsLowLatency = 2
}
