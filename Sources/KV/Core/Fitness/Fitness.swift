/// Decides whether this node is fit to lead ranges, and to whom an unfit node hands them over.
///
/// ```
///   stop, drain, links, disk, loops   -> Fitness -> heartbeats -> transfers, elections
///                                                -> ClusterView -> balancer, status
/// ```
/// Nothing here affects safety. Owned by a `ConsensusMachine`, whose ticks give all times.
/// Invariant: after a disk fault, the node stays unfit until its `HoldOff` has ended.
package struct Fitness {
    /// Nodes that become unfit together learn of each other in this time, and then keep their
    /// ranges. It spans two heartbeats.
    private static let handOverDelay = Duration.milliseconds(200)
    /// A leader commits without its own disk, so only a disk that hangs for this long justifies a
    /// move to another unfit node.
    private static let hangTimeMax = Duration.seconds(8)

    /// Nil while the node is fit.
    package private(set) var unfitness: Unfitness?
    private var time = Duration.zero
    /// When the node became unfit, and when `unfitness` last changed.
    private var unfitSince = Duration.zero
    private var changedAt = Duration.zero
    private var holdOff = HoldOff()
    private var lastDiskFault: Unfitness.Reason?
    private var isDiskFull = false
    private var peerUnreachableUntil = Duration.zero
    var loops = LoopWatch()

    package init() {}

    mutating func recordDiskSpace(isFull: Bool) { isDiskFull = isFull }

    /// Records that a new leader on this node timed out waiting for a live node, which other nodes
    /// may be able to reach. If none can, each of them gets a turn before this one leads again.
    mutating func recordPeerUnreachable() {
        if time >= peerUnreachableUntil { peerUnreachableUntil = time + RangeLimits.absenceMax }
    }

    mutating func forgetPeerUnreachable() { peerUnreachableUntil = .zero }

    /// Call it once per heartbeat. `observed` are the present causes, except the recorded ones.
    package mutating func review(_ observed: [Unfitness.Reason], at time: Duration) {
        self.time = time
        var causes = observed
        if isDiskFull { causes.append(.fullDisk) }
        if time < peerUnreachableUntil { causes.append(.unreachablePeer) }
        causes.sort { $0.rawValue < $1.rawValue }
        // A stuck node cannot lead, whatever else holds.
        if loops.hasStuckWorker { causes.insert(.stuckLoop, at: 0) }
        if let fault = causes.first(where: \.isDiskFault) {
            holdOff.recordFault(at: time)
            lastDiskFault = fault
        }
        // A node that runs again after its crashes has only its hold-off left.
        var current = causes.first.map { Unfitness($0, isRecovering: $0 == .crashLoop) }
        if current == nil, let lastDiskFault, holdOff.isActive(at: time) {
            current = Unfitness(lastDiskFault, isRecovering: true)
        }
        if unfitness == nil { unfitSince = time }
        if unfitness != current { changedAt = time }
        unfitness = current
    }

    /// Whether the node should transfer its ranges now. After a crash it has only those that an
    /// operator has given it or that no other node could lead, and it keeps them.
    package var isHandingOver: Bool {
        guard let unfitness, unfitness.reason != .crashLoop else { return false }
        return cannotLead || time >= unfitSince + Self.handOverDelay
    }

    /// Whether to hand a range to an unfit node, if it has no fit voter. Otherwise ranges would
    /// circle among unfit nodes. A node for which this holds never receives a range in return.
    package func yields(to other: Unfitness) -> Bool {
        guard other.allowsLeading else { return false }
        return cannotLead || unfitness?.reason == .drained && other.isRecovering
    }

    private var cannotLead: Bool {
        guard let unfitness, !unfitness.allowsLeading else { return false }
        return unfitness.reason != .hungDisk || time >= changedAt + Self.hangTimeMax
    }

    /// Whether the node is in the hold-off of a stalled or slow disk, which only writes can test.
    var testsDisk: Bool {
        unfitness?.isRecovering == true && holdOff.isActive(at: time) && lastDiskFault != .fullDisk
    }
}
