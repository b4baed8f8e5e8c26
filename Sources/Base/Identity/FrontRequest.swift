/// What a starting front node sends to its seeds to be given a `FrontAdmission`.
///
/// ```
///   ticket u64 | is drained u8
/// ```
package struct FrontRequest: Equatable, Sendable, WireRecord {
    /// Drawn at each start like a new node ID. Requests with the same ticket get the same result.
    package var ticket: UInt64
    /// Whether the node was drained when it last ran.
    package var isDrained: Bool

    package init(ticket: UInt64, isDrained: Bool = false) {
        self.ticket = ticket
        self.isDrained = isDrained
    }

    package static let byteCount = 9

    package static var blank: Self { Self(ticket: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&ticket)
        wire.lenientFlag(&isDrained)
        wire.require(ticket != 0)
    }
}

/// The identity that the cluster has given to one process of a front node.
///
/// ```
///   node u64 | epoch u64
/// ```
package struct FrontAdmission: Equatable, Sendable, WireRecord {
    package var node: NodeID
    package var epoch: LivenessEpoch

    package init(node: NodeID, epoch: LivenessEpoch) {
        self.node = node
        self.epoch = epoch
    }

    package static let byteCount = 16

    package static var blank: Self { Self(node: NodeID(0), epoch: LivenessEpoch(0)) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&node)
        wire.field(&epoch)
    }
}
