import Base

/// The phases of a move, as one worker sees them. Tests crash a node in each of them.
package enum HomeMovePhase: String, CaseIterable, Sendable {
    /// The old home writes a checkpoint while the replica is still running.
    case preparing
    /// The old home waits for the cluster loop, and then stores the last entries.
    case requested
    /// The old home has closed the replica and waits for every worker to confirm that.
    case closing
    /// The new home holds the range's entries and waits for the handover.
    case expecting
    /// The new home loads the replica's rows.
    case loading
}

/// The moves of replicas from and to one worker.
///
/// Stored inline in the worker's `Checkpointer`, and driven by `RangeHost+HomeMoves`.
///
/// Invariants:
/// - At most one replica is departing, and at most `HomeLimits.movesMax` are arriving.
/// - A range that is arriving has no replica on this worker.
struct HomeMoves {
    /// The replica that is leaving this worker.
    struct Departure {
        enum Step {
            /// Waiting for a checkpoint that covers this log index.
            case preparing(index: UInt64)
            case requested
            /// Waiting for this many workers to confirm that the replica is closed.
            case closing(workers: Int, handover: [UInt8])
        }

        let range: RangeID
        let target: WorkerIndex
        var step: Step
    }

    /// A replica that is coming to this worker.
    final class Arrival {
        let range: RangeID
        /// What consensus has sent for the range since the move began. It becomes the queue of the
        /// new replica.
        var queue = HostQueue()
        var handover: ReplicaHandover?

        init(_ range: RangeID) { self.range = range }
    }

    private(set) var departure: Departure?
    private var arrivals: [Arrival] = []
    /// The read leases of the replicas that have left, at most one per range. A replica that
    /// returns continues its request numbers, so that it cannot mistake a late grant for a new one.
    private var formerLeases: [RangeID: HeldLease] = [:]

    var isActive: Bool { departure != nil || !arrivals.isEmpty }

    var phases: [HomeMovePhase] {
        let arriving = arrivals.map { $0.handover == nil ? HomeMovePhase.expecting : .loading }
        switch departure?.step {
        case nil: return arriving
        case .preparing: return [.preparing] + arriving
        case .requested: return [.requested] + arriving
        case .closing: return [.closing] + arriving
        }
    }

    // MARK: Departures

    mutating func beginDeparture(of range: RangeID, to target: WorkerIndex, index: UInt64) {
        invariant(departure == nil, "\(range) cannot move while another replica is moving")
        departure = Departure(range: range, target: target, step: .preparing(index: index))
    }

    mutating func recordRequest() { departure?.step = .requested }

    mutating func cancelDeparture() { departure = nil }

    /// Cancels the departure of a range unless consensus has been asked already. Returns whether
    /// the range is still departing.
    mutating func cancelIfPreparing(_ range: RangeID) -> Bool {
        guard departure?.range == range else { return false }
        if case .preparing? = departure?.step { departure = nil }
        return departure != nil
    }

    mutating func recordClose(of replica: RangeReplica, workers: Int) {
        departure?.step = .closing(workers: workers, handover: ReplicaHandover(replica).encoded)
        formerLeases[replica.descriptor.id] = replica.lease
    }

    /// Counts a worker's confirmation. After the last one, ends the departure and returns the
    /// encoded handover.
    mutating func recordConfirmation() -> [UInt8]? {
        guard case .closing(let workers, let handover)? = departure?.step else { return nil }
        if workers > 1 {
            departure?.step = .closing(workers: workers - 1, handover: handover)
            return nil
        }
        departure = nil
        return handover
    }

    // MARK: Arrivals

    mutating func beginArrival(of range: RangeID) { arrivals.append(Arrival(range)) }

    func arrival(of range: RangeID) -> Arrival? { arrivals.first { $0.range == range } }

    /// Ends the arrival of a range by giving its new replica the handover and the queued items.
    mutating func finishArrival(of replica: RangeReplica) {
        let range = replica.descriptor.id
        guard let arrival = arrival(of: range) else { return }
        arrivals.removeAll { $0 === arrival }
        arrival.handover?.restore(into: replica)
        swap(&replica.queue, &arrival.queue)
        if let lease = formerLeases.removeValue(forKey: range) { replica.lease = lease }
    }
}
