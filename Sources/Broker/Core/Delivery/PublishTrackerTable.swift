import Base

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
    mutating func open(_ origin: PublishOrigin, legs: Int) -> TrackerRef {
        let generation = nextGeneration
        nextGeneration = nextGeneration == .max ? 1 : nextGeneration + 1
        let index = slab.insert(
            PublishTracker(
                origin: origin, remaining: UInt32(legs), outcome: .success, generation: generation))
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

    /// Finishes one leg. After the last one, removes and returns the publish.
    @inline(__always)
    mutating func finishLeg(of tracker: TrackerRef) -> PublishTracker? {
        let cell = self[tracker]
        invariant(
            cell.pointee.generation == tracker.generation && cell.pointee.remaining > 0,
            "a leg of publish \(tracker) finished twice")
        cell.pointee.remaining -= 1
        return cell.pointee.remaining == 0 ? slab.remove(tracker.index) : nil
    }
}
