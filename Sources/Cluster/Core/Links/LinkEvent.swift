import Base

/// The events that a loop's links report to their owner, in the order in which they occur.
package enum LinkEvent: Equatable, Sendable {
    /// The link to this epoch of the node is open.
    case reachable(NodeID, LivenessEpoch)
    /// The link is down and will be retried. Reported once per outage, and once more if a later
    /// failure suggests a wrong key or version.
    case unreachable(NodeID, LinkFailure)
    /// Unacknowledged blocks for the node were dropped and may not have arrived, because the node
    /// was removed, lost its receive state, or restarted. Reported before the first block from a
    /// new epoch. The epoch is nil if no link was ever established.
    case ended(NodeID, LivenessEpoch?)
    /// The node rejected the handshake; the identity is that of the responder. Consecutive
    /// rejections for the same reason are reported once.
    case refusedBy(NodeID, LinkVerdict, LinkIdentity)
    /// A peer opened a link to this node and announced its listen address.
    case isHandshakeDone(NodeID, ListenAddress)
    /// This node rejected an incoming connection. Reported at most once per second; `LinkCounters`
    /// counts every rejection.
    case turnedAway(LinkHello?, LinkVerdict)
    /// A front node at this address has asked for an identity, and there was none for it yet.
    case admissionRequested(FrontRequest, ListenAddress)
    /// A seed has responded to this front node's request. Reported instead of `refusedBy`.
    case admissionResponded(NodeID, LinkWelcome)
    /// A peer sent blocks to a loop that this node does not have, and they were discarded. Reported
    /// once per connection.
    case misaddressed(from: WorkerAddress, to: WorkerIndex)
}

/// The reason why a link closed or could not be opened.
package enum LinkFailure: Error, Equatable, Sendable, CustomStringConvertible {
    /// An I/O error, with the message from the system or from TLS.
    case broken(String)
    /// The TLS handshake failed with this message.
    case handshake(String)
    /// Nothing was received for `LinkOptions.silenceMax`, or the link handshake timed out.
    case silent
    /// The peer sent bytes that are not valid in the link protocol.
    case damaged
    case refused(LinkVerdict)
    /// The two nodes cannot work in the same cluster version.
    case incompatible(own: VersionRange, peer: VersionRange)
    /// This node closed the link because of a new address, a new node epoch, a newer connection or
    /// a removed cluster key.
    case replaced

    private static let keyHint = "check that both nodes have the same cluster.keyFile"

    /// True if the likely cause is that the cluster keys or versions differ, or that only one node
    /// has a key.
    var needsOperator: Bool {
        switch self {
        case .handshake, .damaged, .incompatible: true
        case .broken, .silent, .refused, .replaced: false
        }
    }

    package var description: String {
        switch self {
        case .broken(let reason): reason
        case .handshake(let reason): reason + "; " + Self.keyHint
        case .silent: "timed out waiting for data"
        case .damaged: "received invalid data; " + Self.keyHint
        case .refused(let verdict): "refused: \(verdict)"
        case .incompatible(let own, let peer): own.conflict(with: peer)
        case .replaced: "replaced by a newer link"
        }
    }
}

/// The cumulative counters of one loop's links.
package struct LinkCounters: Equatable, Sendable {
    package var blocksOut: UInt64 = 0
    package var blocksIn: UInt64 = 0
    package var bytesOut: UInt64 = 0
    package var bytesIn: UInt64 = 0
    /// Best-effort blocks that were dropped because the link was down or full.
    package var dropped: UInt64 = 0
    /// Reliable blocks that were rejected because too many bytes were unacknowledged.
    package var refused: UInt64 = 0
    /// Bytes retransmitted on a new connection.
    package var resentBytes: UInt64 = 0
    /// Duplicate blocks that were received and discarded.
    package var repeats: UInt64 = 0
    /// Blocks that arrived on this loop and were forwarded to another.
    package var forwarded: UInt64 = 0
    /// `opened` counts outgoing links that were established. `ended` counts connections that closed
    /// for any reason.
    package var opened: UInt64 = 0
    package var ended: UInt64 = 0
    package var turnedAway: UInt64 = 0
}
