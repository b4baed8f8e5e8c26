import Base

/// Decides when and how the ranges that a host leads are reconfigured to match `Placement`, and
/// when they are reported to nodes without a replica.
///
/// Stored inline in a `RangeHost`, which passes in its replicas, the node registry and the time,
/// and sends the requests and reports that the scheduler returns. The scheduler never modifies a
/// replica. Bounded by the nodes that it has seen fenced.
///
/// Invariants:
/// - `nextDue` may be too early, but is never too late.
/// - A range for which `plan` returns a request is checked again within
///   `RangeLimits.placementRepeat`.
/// - Unless this node is drained, leadership moves only after the registry has been unchanged for
///   `RangeLimits.leadersSettle`, and one `plan` moves the leader of at most one range whose
///   members already match.
struct PlacementScheduler: ~Copyable {
    /// Since when each node has been fenced, as observed by this host.
    private var fencedSince: [NodeID: Instant] = [:]
    /// When the node registry last changed.
    private var nodeRegistryChangedAt = Instant.zero
    /// When `plan` is next due.
    private var placementDue = Instant.distantFuture
    /// When to send the next reports about the ranges that this host leads.
    private var reportsDue = Instant.distantFuture

    /// The earliest time at which `plan` or `takeReports` is due.
    var nextDue: Instant { min(placementDue, reportsDue) }

    func isPlacementDue(at now: Instant) -> Bool { placementDue <= now }
    func isReportDue(at now: Instant) -> Bool { reportsDue <= now }

    mutating func placeSoon() { placementDue = .zero }
    mutating func reportSoon() { reportsDue = .zero }

    /// Records since when each node has been fenced.
    ///
    /// Call it for every update of the registry, which also makes `plan` due. `hasChanged` is false
    /// if the update equals the previous one.
    mutating func record(_ nodeRegistry: NodeRegistry, hasChanged: Bool, at now: Instant) {
        if hasChanged { nodeRegistryChangedAt = now }
        for (node, known) in nodeRegistry.nodes {
            fencedSince[node] = known.isOver ? fencedSince[node] ?? now : nil
        }
        placeSoon()
    }

    /// Returns a request for each range led by `ownNode` whose members or leader should change, in
    /// the order of `replicas`, and schedules the next check.
    mutating func plan(
        _ replicas: [RangeReplica], on ownNode: NodeID, in nodeRegistry: NodeRegistry,
        at now: Instant
    ) -> [ReconfigureRequest] {
        placementDue = nextAbsence(after: now)
        guard nodeRegistry.votersMax > 0 else { return [] }
        let away = Set(fencedSince.filter { $0.value + RangeLimits.absenceMax <= now }.keys)
        let isSettled = nodeRegistryChangedAt + RangeLimits.leadersSettle <= now
        if !isSettled {
            placementDue = min(placementDue, nodeRegistryChangedAt + RangeLimits.leadersSettle)
        }
        let isDrained = nodeRegistry[ownNode]?.isDrained == true
        var isMoving = false
        var requests: [ReconfigureRequest] = []
        for replica in replicas where replica.isLeading {
            let (voters, learners) = Placement.members(
                of: replica.descriptor.id, nodeRegistry: nodeRegistry, away: away,
                voting: replica.members.voters, following: replica.members.learners)
            let isPlaced =
                Set(voters) == Set(replica.members.voters)
                && Set(learners) == Set(replica.members.learners)
            let leader = Placement.leader(among: voters, nodeRegistry) ?? ownNode
            // Move one leader at a time, because subscribers wait until the new leader can serve
            // them.
            let isToMove = (isDrained || isSettled && !isMoving) && leader != ownNode
            // Replace an older request that could not be fulfilled yet, or it would take effect
            // later.
            let isOverruled =
                replica.lastRequest.map { $0.voters != voters || $0.learners != learners } ?? false
            if isPlaced, !isToMove, !isOverruled { continue }
            isMoving = isMoving || isPlaced
            requests.append(
                ReconfigureRequest(
                    range: replica.descriptor.id, voters: voters, learners: learners,
                    leader: isToMove ? leader : nil))
            placementDue = min(placementDue, now + RangeLimits.placementRepeat)
        }
        return requests
    }

    /// Returns the replicas to report now, and schedules the next reports. A replica is reported if
    /// it is the leader of a range that not every node replicates.
    mutating func takeReports(
        of replicas: [RangeReplica], in nodeRegistry: NodeRegistry, at now: Instant
    ) -> [RangeReplica] {
        let reported = replicas.filter {
            $0.isLeading && Placement.isPartial($0.descriptor.id.store, nodeRegistry)
        }
        reportsDue = reported.isEmpty ? .distantFuture : now + RangeLimits.reportRepeat
        return reported
    }

    /// The next time at which a fenced node will have been absent for `absenceMax`.
    private func nextAbsence(after now: Instant) -> Instant {
        fencedSince.values.map { $0 + RangeLimits.absenceMax }.filter { $0 > now }.min()
            ?? .distantFuture
    }
}
