import Base
import Inbox
import KV
import Policy

/// The publishes of one worker whose acknowledgements wait for the queue of one persistent session
/// or shared group.
///
/// ```
///   add ──> batch ──beginQuery──> queried ──response──> has target ──later response──> released
/// ```
/// The messages are already stored. The worker polls the leader of the queue's range, so no state
/// is lost when the leader changes or the range splits. Batches are ordered by deadline.
final class StoredQueueDelays {
    /// Publishes that arrived between two queries.
    private struct Batch {
        var trackers: [TrackerRef]
        var deadline: Instant
        /// Whether these publishes also wait while the subscriber is offline and its queue is full.
        var waitsWhileFull: Bool
        var isQueried = false
        var target: ProgressQuery.Timeout?

        /// Whether two batches can be merged. Batches that wait for a full queue are released
        /// together.
        func canMerge(_ other: Batch) -> Bool {
            target == nil && other.target == nil && deadline == other.deadline
                && waitsWhileFull == other.waitsWhileFull && isQueried == other.isQueried
        }
    }

    let key: UInt64
    let name: SessionName
    let tenant: TenantSlot
    /// Whether the messages are those of an essential ordered group, in a member's own queue.
    let isForEssentialGroup: Bool
    var timer = TimerID.none
    private(set) var isQueryInFlight = false
    /// The time between a response and the next query. It grows while the subscriber consumes
    /// nothing.
    private(set) var interval = WorkerLimits.progressInterval
    /// Whether the subscriber is isolated, so that the next timer releases all publishes.
    private(set) var isStopped = false
    private var lastConsumed: UInt64?
    private var batches: [Batch] = []

    init(key: UInt64, name: SessionName, tenant: TenantSlot, isForEssentialGroup: Bool) {
        self.isForEssentialGroup = isForEssentialGroup
        self.key = key
        self.name = name
        self.tenant = tenant
    }

    var deadline: Instant? { batches.lazy.map(\.deadline).min() }

    func add(_ tracker: TrackerRef, deadline: Instant, waitsWhileFull: Bool) {
        let open = batches.indices.suffix(2).last {
            !batches[$0].isQueried && batches[$0].waitsWhileFull == waitsWhileFull
        }
        if let open { return batches[open].trackers.append(tracker) }
        batches.append(
            Batch(trackers: [tracker], deadline: deadline, waitsWhileFull: waitsWhileFull))
    }

    func stopDelaying() { isStopped = true }

    /// The subscriber has turned out not to be essential, so nobody waits while it is offline.
    func stopHolding() {
        for index in batches.indices { batches[index].waitsWhileFull = false }
    }

    func beginQuery() {
        isQueryInFlight = true
        for index in batches.indices { batches[index].isQueried = true }
    }

    /// Handles the query's response (nil if it failed) and returns the publishes that no longer
    /// need to wait. `deadline` is the new deadline of those that keep waiting for an offline
    /// subscriber.
    func endQuery(_ progress: QueueProgress?, deadline: Instant) -> [TrackerRef] {
        isQueryInFlight = false
        guard let progress else { return [] }
        interval =
            progress.consumed == lastConsumed
            ? min(interval * 2, WorkerLimits.progressIntervalMax) : WorkerLimits.progressInterval
        lastConsumed = progress.consumed
        return remove { $0.isQueried && Self.isReleased(&$0, by: progress, deadline) }
    }

    private static func isReleased(
        _ batch: inout Batch, by progress: QueueProgress, _ deadline: Instant
    ) -> Bool {
        switch progress.state {
        case .open: return true
        case .full:
            (batch.target, batch.deadline) = (nil, deadline)
            return !batch.waitsWhileFull
        case .congested, .draining:
            if let known = batch.target {
                // A new connection is not held responsible for the previous connection's delay.
                return known.ownerEpoch != progress.ownerEpoch || progress.consumed >= known.target
            }
            batch.target = .init(ownerEpoch: progress.ownerEpoch, target: progress.target)
            return progress.state == .draining
        }
    }

    /// Removes and returns the publishes whose deadline has passed, and the first target that the
    /// subscriber missed.
    func expire(at now: Instant) -> (trackers: [TrackerRef], missed: ProgressQuery.Timeout?) {
        var missed: ProgressQuery.Timeout?
        let trackers = remove { batch in
            guard batch.deadline <= now else { return false }
            missed = missed ?? batch.target
            return true
        }
        return (trackers, missed)
    }

    private func remove(where isReleased: (inout Batch) -> Bool) -> [TrackerRef] {
        var released: [TrackerRef] = []
        var kept: [Batch] = []
        for var batch in batches {
            if isReleased(&batch) {
                released += batch.trackers
            } else if kept.last?.canMerge(batch) == true {
                kept[kept.count - 1].trackers += batch.trackers
            } else {
                kept.append(batch)
            }
        }
        batches = kept
        return released
    }
}
