import Base

/// What a loop's owner is told of its links, in the order in which it happened.
package enum LinkEvent: Equatable, Sendable {
    /// The link to this life of the node is open.
    case reachable(NodeID, LivenessEpoch)
    /// It is not, and will be tried again; told once until it is open again, and once more if a
    /// wrong key shows later.
    case unreachable(NodeID, LinkFailure)
    /// What was sent to the node and not confirmed is dropped and may not have arrived: the node
    /// was removed, has forgotten us, or is a new process. Told before the first block of a new
    /// life. Nil if we never met it.
    case ended(NodeID, LivenessEpoch?)
    /// The node turned us away, and who it is that did. Told once for each reason in a row.
    case refusedBy(NodeID, LinkVerdict, LinkIdentity)
    /// A peer has opened a link to us and says where it listens.
    case isHandshakeDone(NodeID, ListenAddress)
    /// We turned somebody away; at most one in a second is told, `LinkCounters` has them all.
    case turnedAway(LinkHello?, LinkVerdict)
    /// Blocks for a loop that this node does not have; they are lost. Told once for a connection.
    case misaddressed(from: WorkerAddress, to: WorkerIndex)
}

/// Why a link ended or could not be opened.
package enum LinkFailure: Error, Equatable, Sendable, CustomStringConvertible {
    /// In words of the system or of TLS.
    case broken(String)
    /// The TLS handshake failed, in these words.
    case handshake(String)
    /// Nothing was heard for `LinkOptions.silenceMax`, or no greeting came.
    case silent
    /// Bytes that no node sends.
    case damaged
    case refused(LinkVerdict)
    /// We closed it: a new address, a new life, a newer connection.
    case replaced

    private static let keyHint = "check that both nodes have the same cluster.keyFile"

    /// Whether the likely cause is a key that differs, or that only one node has.
    var suggestsWrongKey: Bool {
        if case .handshake = self { true } else { self == .damaged }
    }

    package var description: String {
        switch self {
        case .broken(let reason): reason
        case .handshake(let reason): reason + "; " + Self.keyHint
        case .silent: "timed out waiting for data"
        case .damaged: "received invalid data; " + Self.keyHint
        case .refused(let verdict): "refused: \(verdict)"
        case .replaced: "replaced by a newer link"
        }
    }
}

/// What a loop's links have done since its start.
package struct LinkCounters: Equatable, Sendable {
    package var blocksOut: UInt64 = 0
    package var blocksIn: UInt64 = 0
    package var bytesOut: UInt64 = 0
    package var bytesIn: UInt64 = 0
    /// Passing blocks that found no way.
    package var dropped: UInt64 = 0
    /// Lasting blocks that were refused because too much was unconfirmed.
    package var refused: UInt64 = 0
    /// Bytes that a new connection sent again.
    package var resentBytes: UInt64 = 0
    /// Blocks that came again and were dropped.
    package var repeats: UInt64 = 0
    /// Blocks that came to one loop and were handed to another.
    package var forwarded: UInt64 = 0
    /// Links opened by us; ended, for whatever reason.
    package var opened: UInt64 = 0
    package var ended: UInt64 = 0
    package var turnedAway: UInt64 = 0
}
