import Base

/// The progress of an owner resync: which workers have announced their connections to a new leader.
///
/// Owned by the `RangeReplica` of a new inbox leader, from its election until `isDone`. A resync
/// belongs to one term and ignores responses for any other. A node is complete once as many of its
/// workers have responded as the node says it has. Bounded by the workers of the cluster.
struct OwnerResync {
    let term: UInt64
    private let startedAt: Instant
    /// When a worker last responded, or else when the resync began.
    private var lastProgressAt: Instant
    /// When to send the next request to the nodes that have not responded, and the delay after
    /// that. The delay doubles, so that long responses do not pile up.
    private var nextRequestAt = Instant.zero
    private var pause = RangeLimits.ownerResyncRepeat
    /// For each node, the workers that have responded and the number of workers that it has.
    private var responses: [NodeID: (workers: Set<WorkerIndex>, count: Int)] = [:]

    init(term: UInt64, startedAt: Instant) {
        self.term = term
        self.startedAt = startedAt
        lastProgressAt = startedAt
    }

    /// Returns whether a request is due, and if so schedules the next one.
    mutating func takeDueRequest(at now: Instant) -> Bool {
        guard nextRequestAt <= now else { return false }
        nextRequestAt = now + pause
        pause = min(pause + pause, RangeLimits.ownerResyncRepeatMax)
        return true
    }

    /// Records a worker's response. Returns false if the response is for another term.
    mutating func record(
        _ done: OwnerResyncDone, from sender: WorkerAddress, at now: Instant
    ) -> Bool {
        guard done.term == term else { return false }
        let workers = Int(done.workers)
        lastProgressAt = now
        responses[sender.node, default: ([], workers)].workers.insert(sender.worker)
        responses[sender.node]?.count = workers
        return true
    }

    /// Whether every worker of a node has responded.
    func isComplete(_ node: NodeID) -> Bool {
        responses[node].map { $0.workers.count >= $0.count } ?? false
    }

    /// Whether no worker has responded for `RangeLimits.ownerResyncMax`.
    func isStalled(at now: Instant) -> Bool { lastProgressAt + RangeLimits.ownerResyncMax <= now }

    /// Whether all live nodes have responded. The list of live nodes must be newer than the start
    /// of this leadership.
    func isDone(in nodeRegistry: NodeRegistry, knownAt: Instant) -> Bool {
        knownAt >= startedAt && nodeRegistry.alive.allSatisfy { isComplete($0) }
    }
}
