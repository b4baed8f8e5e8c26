import Base

/// Compares this node's log with what its peers remember of it, and theirs with what it remembers.
///
/// Owned by `MachineHealth`, and bounded by the peers and the ranges. Invariants: the first
/// `conflict` is final, and no report of a front node causes one, because it has no data to offer.
package struct CopyCheck {
    package private(set) var witness: LogWitness
    package private(set) var conflict: CopyConflict?
    /// The nodes that have started with a shorter log than this node had seen.
    package private(set) var outdatedPeers: Set<NodeID> = []
    private let process: UInt64
    /// Nil if the log is damaged. Its replicas are then rebuilt from other nodes.
    private let startMark: LogMark?
    /// The ranges that have revealed the end of their log in this tick.
    private var revealed: (tick: Int, ranges: Set<RangeID>) = (0, [])

    package init(_ witness: LogWitness, process: UInt64, _ recovery: LogRecovery) {
        self.witness = witness
        self.process = process
        startMark = recovery.damage.isEmpty ? recovery.end : nil
    }

    /// Tells `peer` about its log and this node's. `synced` is zero on a front node.
    package func report(for peer: NodeID, synced: LogMark) -> LogWitness.Report {
        let earlier = synced == .zero ? .zero : startMark ?? .zero
        return (.init(process: process, synced: synced, earlier: earlier), witness[peer])
    }

    package mutating func record(_ report: LogWitness.Report, from peer: NodeID) {
        let sender = report.sender
        guard sender.synced != .zero else { return }
        if let startMark, report.receiver.mark(before: process) > startMark {
            record(.outdated(by: peer))
        }
        // 0.6.0 does not report the length with which it started.
        let start = sender.earlier == .zero ? sender.synced : sender.earlier
        if witness[peer].mark(before: sender.process) > start {
            outdatedPeers.insert(peer)
        } else {
            outdatedPeers.remove(peer)
        }
        witness.record(sender, of: peer)
    }

    mutating func record(_ found: CopyConflict) { conflict = conflict ?? found }

    /// Allows `ConsensusMachine.revealEnd` once a tick. A follower that finds no fork responds to
    /// it in the same way again, and the two would never stop.
    mutating func beginReveal(of range: RangeID, at tick: Int) -> Bool {
        if revealed.tick != tick { revealed = (tick, []) }
        return revealed.ranges.insert(range).inserted
    }

    mutating func remove(_ peer: NodeID) {
        witness.remove(peer)
        outdatedPeers.remove(peer)
    }
}
