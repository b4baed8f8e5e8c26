import Base

/// The peers whose disks are full, and how many bytes of entries each may still be sent.
///
/// Owned by a `ConsensusMachine`, and bounded by its peers. Invariant: an allowance is renewed only
/// after its peer has reported room.
struct FullPeers {
    private var allowances: [NodeID: UInt64] = [:]

    var isEmpty: Bool { allowances.isEmpty }

    func contains(_ node: NodeID) -> Bool { allowances[node] != nil }

    func hasSpentAllowance(_ node: NodeID) -> Bool { allowances[node] == 0 }

    /// Follows the peers' last heartbeats.
    mutating func review(_ peers: NodeTable, allowance: UInt64) {
        let earlier = exchange(&allowances, with: [:])
        for node in peers.nodes {
            guard let unfitness = peers.unfitness(of: node), !unfitness.isRecovering else {
                continue
            }
            if unfitness.reason == .fullDisk {
                allowances[node] = earlier[node] ?? allowance
            } else if unfitness.reason.rawValue < Unfitness.Reason.fullDisk.rawValue {
                // A heartbeat has one reason, and this one would hide a full disk.
                allowances[node] = earlier[node]
            }
        }
    }

    mutating func charge(_ bytes: UInt64, to node: NodeID) {
        allowances[node] = allowances[node].map { $0 - min($0, bytes) }
    }
}
