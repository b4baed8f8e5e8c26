import Base

/// Decides when and how the ranges that a host leads are reconfigured to match `Placement`, and
/// when they are reported to nodes without a replica.
///
/// Stored inline in a `RangeHost`, which passes in its replicas, the node registry and the time,
/// and sends the requests and reports that the scheduler returns. The scheduler never modifies a
/// replica. Bounded by the nodes of the registry.
///
/// Invariants:
/// - `nextDue` may be too early, but is never too late.
/// - While any range of a store that this host leads differs from the plan, the store is planned
///   again within `RangeLimits.placementRepeat`: the next move may be this host's.
/// - It requests no leader. `Fitness` and the balancer move leaders.
struct PlacementScheduler: ~Copyable {
    private var history = NodeHistory()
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

    /// Call it for every update of the registry, which also makes `plan` due.
    mutating func record(_ nodeRegistry: NodeRegistry, at now: Instant) {
        history.record(nodeRegistry, at: now)
        placeSoon()
    }

    /// Returns a request for each range led here whose members should change, and
    /// schedules the next check. `map` provides the members of the other ranges.
    mutating func plan(
        _ replicas: [RangeReplica], among map: RangeMap,
        in nodeRegistry: NodeRegistry, at now: Instant
    ) -> [ReconfigureRequest] {
        placementDue = history.nextChange(after: now)
        guard nodeRegistry.votersMax > 0 else { return [] }
        let away = history.away(at: now)
        // Pausing the balancer stops optional moves, but not repairs.
        let settled = nodeRegistry.isBalancerPaused ? [] : history.settled(at: now)
        let systemVoters = map.descriptor(.system)?.voters ?? []
        var requests: [ReconfigureRequest] = []
        for store in StoreKind.allCases {
            let led = replicas.filter { $0.isLeading && $0.descriptor.id.store == store }
            if led.isEmpty { continue }
            let (current, positions) = Self.members(of: map[store], ledHere: led)
            let desired = Placement(
                of: store, in: nodeRegistry, away: away, settled: settled,
                systemVoters: systemVoters
            ).plan(current)
            let own = zip(led, positions).compactMap { Self.request(desired[$1], for: $0) }
            let isPlaced = zip(current, desired).allSatisfy {
                $0.matches(voters: $1.voters, learners: $1.learners)
            }
            if !isPlaced || !own.isEmpty {
                placementDue = min(placementDue, now + RangeLimits.placementRepeat)
            } else if settled.count > nodeRegistry.voters(of: store) {
                // A split on another node can unbalance the store without any event on this host.
                placementDue = min(placementDue, now + RangeLimits.placementRecheck)
            }
            requests += own
        }
        return requests
    }

    /// The members of all ranges of a store, and the position of each of `led` among them. A
    /// leader's own view takes precedence over the map.
    private static func members(of ranges: [RangeDescriptor], ledHere led: [RangeReplica])
        -> (all: [Placement.Members], positions: [Int])
    {
        var all = ranges.map {
            Placement.Members(range: $0.id, voters: $0.voters, learners: $0.learners)
        }
        let known = Dictionary(zip(ranges.map(\.id), 0...)) { first, _ in first }
        let positions = led.map { replica in
            let own = Placement.Members(
                range: replica.descriptor.id, voters: replica.members.voters,
                learners: replica.members.learners)
            let position = known[own.range] ?? all.count
            if position < all.count { all[position] = own } else { all.append(own) }
            return position
        }
        return (all, positions)
    }

    private static func request(
        _ desired: Placement.Members, for replica: RangeReplica
    ) -> ReconfigureRequest? {
        let isPlaced = desired.matches(
            voters: replica.members.voters, learners: replica.members.learners)
        // Replace an older request that could not be fulfilled yet, or it would take effect later.
        let isOverruled =
            replica.lastRequest.map { !desired.matches(voters: $0.voters, learners: $0.learners) }
            ?? false
        if isPlaced, !isOverruled { return nil }
        return ReconfigureRequest(
            range: desired.range, voters: desired.voters, learners: desired.learners)
    }

    /// Returns the replicas to report now, and schedules the next reports. A replica is reported if
    /// it is the leader of a range that not every node replicates.
    mutating func takeReports(
        of replicas: [RangeReplica], in nodeRegistry: NodeRegistry, at now: Instant,
        hasPausedNode: Bool
    ) -> [RangeReplica] {
        let reported = replicas.filter {
            let store = $0.descriptor.id.store
            return $0.isLeading
                && (Placement.isPartial(store, nodeRegistry)
                    || hasPausedNode && store.holdsMessages)
        }
        reportsDue = reported.isEmpty ? .distantFuture : now + RangeLimits.reportRepeat
        return reported
    }
}
