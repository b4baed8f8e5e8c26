import Base

/// What a node tells the others about its links and replicas. Reports follow
/// the fields of a node heartbeat.
///
/// ```
///   node u64 | epoch u64 | number u64 | flags u8 | count u16, heard node u64 each
///   flags: 1 lags, 2 is stopping
/// ```
package struct LinkReport: Equatable, Sendable, WireRecord {
    package var node: NodeID
    package var epoch = LivenessEpoch(0)
    /// Rises with each change within an epoch.
    package var number: UInt64 = 0
    /// Whether one of the node's voters lacks committed entries: see `CatchUpWatch`.
    package var isLagging = false
    package var isStopping = false
    /// The peers whose frames reach the node directly, sorted by ID.
    package var heard: [NodeID]

    package init(node: NodeID, heard: [NodeID]) {
        self.node = node
        self.heard = heard
    }

    func isNewer(than other: LinkReport) -> Bool { (epoch, number) > (other.epoch, other.number) }

    package static var blank: Self { Self(node: NodeID(0), heard: []) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&node)
        wire.field(&epoch)
        wire.field(&number)
        let flags = wire.flags()
        wire.flag(&isLagging, flags[1])
        wire.flag(&isStopping, flags[2])
        wire.nodes(&heard)
    }
}
