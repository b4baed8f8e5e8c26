import Base
import Dist

/// The publishes whose acknowledgement waits for other workers or for inbox ranges.
///
/// The fan-out of a publish has one leg for each such destination. Owned by one worker. Every leg
/// is a pending operation or a delivery to another worker, and their limits bound this table.
struct PublishTrackerTable: ~Copyable {
    private var slab = Slab<PublishTracker>()
    private var nextGeneration: UInt32 = 1

    var count: Int { slab.count }
    var byteCount: Int { slab.byteCount }

    /// The publish must have an unfinished leg.
    subscript(_ tracker: TrackerRef) -> UnsafeMutablePointer<PublishTracker> {
        slab[pointer: tracker.index]
    }

    @inline(__always)
    mutating func open(_ origin: PublishOrigin, _ source: PublishSource?, legs: Int) -> TrackerRef {
        source?.plan.retain()
        let generation = nextGeneration
        nextGeneration = nextGeneration == .max ? 1 : nextGeneration + 1
        let index = slab.insert(
            PublishTracker(
                origin: origin, remaining: UInt32(legs), outcome: .success, generation: generation,
                source: source))
        return TrackerRef(index: index, generation: generation)
    }

    func addLegs(_ count: Int, to tracker: TrackerRef) {
        self[tracker].pointee.remaining += UInt32(count)
    }

    /// Records that a leg has failed, so that the publisher gets no positive acknowledgement.
    func recordLegFailure(_ outcome: PublishOutcome, of tracker: TrackerRef) {
        // MQTT 3.x publishes are acknowledged despite a full queue, so `queueFull` must not
        // overwrite another failure.
        if case .queueFull = outcome, self[tracker].pointee.outcome.reasonCode.isFailure { return }
        self[tracker].pointee.outcome = outcome
    }

    /// Records that the full queue of a subscriber has dropped the message under the `isolate`
    /// policy. `isShared` means that a shared group has no copy. `subscriber` is nil if it is
    /// isolated. Returns whether it is the first that is not. Without `mayRefuse`, the miss does
    /// not change the outcome of the publish.
    func recordMiss(
        of tracker: TrackerRef, by subscriber: SubscriberKey?, isShared: Bool,
        mayRefuse: Bool = true
    ) -> Bool {
        if mayRefuse { self[tracker].pointee.isMissed = true }
        if isShared { self[tracker].pointee.missedGroups += 1 }
        guard let subscriber, self[tracker].pointee.missedBy == 0 else { return false }
        self[tracker].pointee.missedBy = subscriber.hash
        return true
    }

    /// Records that the full queue of an essential subscriber has refused the message. An MQTT 3.x
    /// publisher is then disconnected instead of acknowledged.
    func recordEssentialMiss(of tracker: TrackerRef) {
        switch self[tracker].pointee.origin {
        case .session, .batch, .admin: recordLegFailure(.refused(.quotaExceeded), of: tracker)
        case .none, .outbox, .group: recordLegFailure(.queueFull, of: tracker)
        }
    }

    /// Whether a client is known to have published the message.
    func isFromClient(_ tracker: TrackerRef?) -> Bool {
        switch tracker.map({ self[$0].pointee.origin }) {
        case .session?, .batch?, .outbox?: true
        case .some(.none), .group?, .admin?, nil: false
        }
    }

    /// Finishes one leg. After the last one, removes and returns the publish, whose `source` must
    /// then not be used.
    @inline(__always)
    mutating func finishLeg(of tracker: TrackerRef) -> PublishTracker? {
        let cell = self[tracker]
        invariant(
            cell.pointee.generation == tracker.generation && cell.pointee.remaining > 0,
            "a leg of publish \(tracker) finished twice")
        cell.pointee.remaining -= 1
        guard cell.pointee.remaining == 0 else { return nil }
        if cell.pointee.isMissed { cell.pointee.outcome = cell.pointee.finalOutcome }
        cell.pointee.source?.plan.release()
        return slab.remove(tracker.index)
    }
}
