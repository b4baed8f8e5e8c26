import Base

/// The failure detector of the `system` leader. It decides when to propose that a node's epoch
/// starts or is fenced.
///
/// Stored inline in a `RangeHost`, which passes in the node registry and the time, and proposes the
/// changes that the tracker returns. A node's lease requests are its heartbeats. Bounded by the
/// nodes that have sent a heartbeat or are in the registry.
///
/// Invariants:
/// - A node is never fenced within `RangeLimits.leaseTime` of a heartbeat that this leader
///   received, so a lease granted for that heartbeat expires first.
/// - A node counts as stalled only after this host has led for `RangeLimits.workerStallMax`.
/// - At most one change per node is returned within `RangeLimits.silenceMax`, unless the node
///   registry is updated or leadership starts again in between.
struct LivenessTracker: ~Copyable {
    /// An item to propose to the `system` range.
    struct EpochChange {
        /// `.begin` or `.fence`.
        let kind: EntryKind
        let node: NodeID
        let epoch: LivenessEpoch
    }

    /// Liveness state of the `system` leader: when it became leader, when it last heard from each
    /// node, and when it last proposed an epoch change for each.
    private var leadingSince = Instant.zero
    private var heardAt: [NodeID: Instant] = [:]
    private var proposedAt: [NodeID: Instant] = [:]

    /// Starts liveness tracking when this host becomes the leader of `system`.
    mutating func beginLeading(at now: Instant) {
        leadingSince = now
        heardAt = [:]
        proposedAt = [:]
    }

    /// Records a node's heartbeat. Returns a `.begin` if the registry does not have its epoch yet.
    mutating func recordHeartbeat(
        from node: NodeID, epoch: LivenessEpoch, in nodeRegistry: NodeRegistry, at now: Instant
    ) -> EpochChange? {
        heardAt[node] = now
        if let known = nodeRegistry[node], known.epoch >= epoch { return nil }
        return change(.begin, node, epoch, at: now)
    }

    /// Handles the cluster loop's report that a node is silent. Returns a `.fence` if the node is
    /// alive in the registry and its workers are silent too.
    mutating func recordSilence(
        of node: NodeID, in nodeRegistry: NodeRegistry, at now: Instant
    ) -> EpochChange? {
        guard let known = nodeRegistry[node], !known.isOver,
            heardAt[node, default: .zero] + RangeLimits.leaseTime <= now
        else { return nil }
        return change(.fence, node, known.epoch, at: now)
    }

    /// Returns a `.fence` if a live node has sent no heartbeat for `RangeLimits.workerStallMax`.
    mutating func checkStall(
        of node: NodeID, in nodeRegistry: NodeRegistry, at now: Instant
    ) -> EpochChange? {
        let heard = max(heardAt[node] ?? .zero, leadingSince)
        guard heard + RangeLimits.workerStallMax <= now, let known = nodeRegistry[node] else {
            return nil
        }
        return change(.fence, node, known.epoch, at: now)
    }

    /// Records an update of the node registry. The next change of any node may then be proposed
    /// without delay.
    mutating func recordRegistryUpdate() { proposedAt = [:] }

    /// Returns an epoch change once, and again after a delay if it has not taken effect.
    private mutating func change(
        _ kind: EntryKind, _ node: NodeID, _ epoch: LivenessEpoch, at now: Instant
    ) -> EpochChange? {
        guard proposedAt[node, default: .zero] + RangeLimits.silenceMax <= now else { return nil }
        proposedAt[node] = now
        return EpochChange(kind: kind, node: node, epoch: epoch)
    }
}
