import Base

/// The cluster loop's conclusions about links and replicas. It sends them to every worker of its
/// node when they change (`clusterView`).
///
/// ```
///   service u8 | flags u8 | outside, excluded, unreachable, detoured, lagging, stopping, absent
///   after the stop, senders and receivers of the broken links: count u16, node u64 each
///   flags: 1 is catching up, 2 is needed, 4 the disk hangs, 8 is reuniting, 16 unfit nodes follow
///   unfit nodes: count u16, node u64 each, then the code u8 of each
/// ```
/// It never leaves the node and has no version. All lists are sorted, and may include this node.
package struct ClusterView: Equatable, Sendable, WireRecord {
    /// What this node does with clients.
    package enum Service: UInt8, Sendable, WireValue {
        case serving
        /// It refuses new clients and keeps the connected ones.
        case refusing
        /// It also closes the connected ones.
        case closing
    }

    package var service = Service.serving
    /// Whether this node's voters are too far behind for it to be ready.
    package var isCatchingUp = false
    /// Whether this node must delay its stop: see `StopDelay`.
    package var isNeeded = false
    package var isDiskHung = false
    /// See `Reunion`.
    package var isReuniting = false
    /// The nodes that are not in the serving majority now. No epoch of theirs begins.
    package var outside: [NodeID] = []
    /// The running nodes that have been outside for long. Their epochs are fenced.
    package var excluded: [NodeID] = []
    /// The nodes that not even a detour has reached for `ConnectivityLimits.refuseAfter`.
    package var unreachable: [NodeID] = []
    /// The nodes that only a detour reaches. Frames between workers take no detour.
    package var detoured: [NodeID] = []
    package var lagging: [NodeID] = []
    package var stopping: [NodeID] = []
    /// While nodes are stopping: those, and the members that are already down.
    package var absentAfterStop: [NodeID] = []
    /// The lasting broken links between running nodes.
    package var brokenLinks: [BrokenLink] = []
    /// The running nodes that should lead no range.
    package var unfit: [NodeID: Unfitness] = [:]

    package init() {}

    /// Whether too many voters of a range are unreachable.
    package func lacksQuorum(_ range: RangeDescriptor) -> Bool {
        let missing = range.voters.count(where: unreachable.contains)
        return missing > 0 && 2 * missing >= range.voters.count
    }

    /// Whether at least half of the nodes that store data are unreachable.
    package func lacksStores(of registry: NodeRegistry) -> Bool {
        let stores = registry.storing(.stays)
        let missing = stores.count(where: unreachable.contains)
        return missing > 0 && 2 * missing >= stores.count
    }

    /// Whether a range has its quorum only until the stopping nodes have exited.
    package func isLosingQuorum(_ range: RangeDescriptor) -> Bool {
        let absent = range.voters.filter(absentAfterStop.contains)
        let down = absent.count { !stopping.contains($0) }
        return 2 * absent.count >= range.voters.count && 2 * down < range.voters.count
    }

    /// Whether a node could not fully replace another that fails.
    package func isImpaired(_ node: NodeID) -> Bool {
        outside.contains(node) || lagging.contains(node) || stopping.contains(node)
    }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&service)
        let flags = wire.flags()
        wire.flag(&isCatchingUp, flags[1])
        wire.flag(&isNeeded, flags[2])
        wire.flag(&isDiskHung, flags[4])
        wire.flag(&isReuniting, flags[8])
        wire.nodes(&outside)
        wire.nodes(&excluded)
        wire.nodes(&unreachable)
        wire.nodes(&detoured)
        wire.nodes(&lagging)
        wire.nodes(&stopping)
        wire.nodes(&absentAfterStop)
        var (senders, receivers) = (brokenLinks.map(\.from), brokenLinks.map(\.to))
        wire.nodes(&senders)
        wire.nodes(&receivers)
        brokenLinks = zip(senders, receivers).map(BrokenLink.init)
        guard wire.has(flags[16], if: !unfit.isEmpty) else { return }
        var nodes = unfit.keys.sorted()
        wire.nodes(&nodes)
        for node in nodes {
            var number = unfit[node]?.code ?? 0
            wire.field(&number)
            unfit[node] = Unfitness(code: number)
        }
    }
}
