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
/// - A node counts as stalled only after this host has led for `RangeLimits.workerStallMax`,
///   not counting its own pauses.
/// - No epoch begins for a node outside the serving majority.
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
    /// The last heartbeat of each node's live epoch, and when this host last followed a leader.
    private var aliveAt: [NodeID: Instant] = [:]
    private var followedAt = Instant.zero
    /// For how long this host has run without a heartbeat from each node, as of `checkedAt`.
    private var silences: [NodeID: Duration] = [:]
    /// The part of each silence since the node has last lagged.
    private var stalls: [NodeID: Duration] = [:]
    private var checkedAt = Instant.zero
    /// The cluster loop's last view. Nil until it has sent one, which it does only if it has peers.
    private(set) var view: ClusterView?

    mutating func receiveView(_ body: RawSpan) throws(ByteShortage) {
        var reader = ByteReader(body)
        view = try ClusterView(body, reader: &reader)
    }

    /// An excluded node's lease requests are ignored, so that it can be fenced.
    func isExcluded(_ node: NodeID) -> Bool { view?.excluded.contains(node) == true }

    /// Starts liveness tracking when this host becomes the leader of `system`.
    mutating func beginLeading(at now: Instant, after lease: HeldLease) {
        aliveAt = [:]
        followedAt = lease.until == .zero ? now : min(lease.until, now)
        if lease.until != .zero, lease.until <= now, let grantor = lease.grantor {
            // The lost leader itself was alive when it granted the lease.
            aliveAt[grantor] = lease.until + (.zero - RangeLimits.leaseTime)
        }
        leadingSince = now
        checkedAt = now
        silences = [:]
        stalls = [:]
        heardAt = [:]
        proposedAt = [:]
    }

    /// Records a node's heartbeat. Returns a `.begin` if the registry does not have its epoch yet.
    mutating func recordHeartbeat(
        from node: NodeID, epoch: LivenessEpoch, in nodeRegistry: NodeRegistry, at now: Instant
    ) -> EpochChange? {
        // A node outside the serving majority may close its clients before it is excluded here.
        if nodeRegistry.isAlive(node, epoch), view?.outside.contains(node) != true {
            aliveAt[node] = sendingTime(from: node, arrivedAt: now)
        }
        heardAt[node] = now
        silences[node] = .zero
        if let known = nodeRegistry[node], known.epoch >= epoch { return nil }
        if view?.outside.contains(node) == true { return nil }
        return change(.begin, node, epoch, at: now)
    }

    /// Estimates when a heartbeat was sent. A link can hold heartbeats until their node is dead, so
    /// one that is out of step counts as sent one interval after the previous one.
    private func sendingTime(from node: NodeID, arrivedAt now: Instant) -> Instant {
        guard let heard = heardAt[node], let sent = aliveAt[node] else { return now }
        let interval = RangeLimits.leaseRenewAfter
        let deviation = abs((now - heard).nanoseconds - interval.nanoseconds)
        return deviation <= interval.nanoseconds / 4 ? now : min(now, sent + interval)
    }

    /// Handles the cluster loop's report that a node is silent or excluded. Returns a `.fence` if
    /// the node is alive in the registry and its workers are silent too.
    mutating func recordSilence(
        of node: NodeID, in nodeRegistry: NodeRegistry, at now: Instant
    ) -> EpochChange? {
        // An excluded node is not silent, so the previous leader may just have granted it a lease.
        if isExcluded(node), now < leadingSince + RangeLimits.leaseTime { return nil }
        guard let known = nodeRegistry[node], !known.isOver,
            heardAt[node, default: .zero] + RangeLimits.leaseTime <= now
        else { return nil }
        return change(.fence, node, known.epoch, at: now)
    }

    /// Returns a `.fence` for each live node that has sent no heartbeat for
    /// `RangeLimits.workerStallMax`. Call it at every renewal of the lease.
    mutating func checkStalls(
        besides own: NodeID, in nodeRegistry: NodeRegistry, at now: Instant
    ) -> [EpochChange] {
        // In a longer interval this host was paused, and heartbeats may be waiting unread.
        let elapsed = min(now - checkedAt, RangeLimits.leaseTime)
        checkedAt = now
        var changes: [EpochChange] = []
        for node in nodeRegistry.alive where node != own {
            // Behind a broken link, `ServingMajority` decides which of the two ends has to go.
            let isExcused = view?.detoured.contains(node) == true || view?.isReuniting == true
            let added = min(elapsed, now - heardAt[node, default: .zero])
            let silence = isExcused ? .zero : silences[node, default: .zero] + added
            silences[node] = silence
            // Behind a backlog on a thin link, a node may not know whom to ask for a lease. It
            // learns that only after it has caught up, so its time begins again then.
            let isLagging = view?.lagging.contains(node) == true
            let stall = isLagging ? .zero : min(stalls[node, default: .zero] + added, silence)
            stalls[node] = stall
            guard
                stall >= RangeLimits.workerStallMax
                    || silence >= ConnectivityLimits.catchUpStallMax,
                let known = nodeRegistry[node],
                let fence = change(.fence, node, known.epoch, at: now)
            else { continue }
            changes.append(fence)
        }
        return changes + checkAdmissions(in: nodeRegistry, after: elapsed, at: now)
    }

    /// Returns a `.fence` for each front node that has vanished before its epoch began.
    private mutating func checkAdmissions(
        in nodeRegistry: NodeRegistry, after elapsed: Duration, at now: Instant
    ) -> [EpochChange] {
        var changes: [EpochChange] = []
        for node in view?.unreachable ?? [] {
            guard let known = nodeRegistry[node], known.isJoining else { continue }
            let silence = silences[node, default: .zero] + elapsed
            silences[node] = silence
            guard silence >= RoleLimits.joinSilenceMax,
                let fence = change(.fence, node, known.nextEpoch, at: now)
            else { continue }
            changes.append(fence)
        }
        return changes
    }

    /// For how long a node may have been dead under earlier leaders. Several of them in a row can
    /// fall before they fence it. The estimate must not be late, because the node's clients may
    /// have published elsewhere since.
    private static var unfencedTimeMax: Duration { .seconds(30) }

    /// The range time at which a node's live epoch was last known to run. `time` is that of `now`.
    func lastHeard(_ node: NodeID, at now: Instant, _ time: WallTime) -> WallTime {
        let margin = aliveAt[node] == nil && view != nil ? Self.unfencedTimeMax : .zero
        let silence =
            UInt64((now + margin).nanoseconds(since: aliveAt[node] ?? followedAt)) / 1_000_000
        return WallTime(milliseconds: time.milliseconds - min(silence, time.milliseconds))
    }

    /// Records an update of the node registry. The next change of any node may then be proposed
    /// without delay.
    mutating func recordRegistryUpdate(_ nodeRegistry: NodeRegistry) {
        proposedAt = [:]
        for node in nodeRegistry.all(.gone) {
            silences[node] = nil
            stalls[node] = nil
        }
    }

    /// Returns an epoch change once, and again after a delay if it has not taken effect.
    private mutating func change(
        _ kind: EntryKind, _ node: NodeID, _ epoch: LivenessEpoch, at now: Instant
    ) -> EpochChange? {
        guard proposedAt[node, default: .zero] + RangeLimits.silenceMax <= now else { return nil }
        proposedAt[node] = now
        return EpochChange(kind: kind, node: node, epoch: epoch)
    }
}
