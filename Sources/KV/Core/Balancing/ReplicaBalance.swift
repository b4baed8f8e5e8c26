import Base

/// What the balancer remembers about one replica: its load, and when it was last changed.
///
/// Stored inline in a `RangeReplica`. Invariant: after `endInterval`, the meter's window holds only
/// load from the range's current boundaries.
struct ReplicaBalance {
    var meter = LoadMeter()
    /// The boundary version of the measured load; 0 before the first interval ends.
    private var boundaryVersion: UInt64 = 0
    private var measuredSince = Instant.zero
    /// The term of this replica's leadership and when it was first seen. Nil on a follower.
    private var leadership: (term: UInt64, since: Instant)?
    private var failures = 0
    private var retryAt = Instant.zero
    private var postponeLogAt = Instant.zero

    mutating func endInterval(
        length: Duration, of range: RangeDescriptor, isLeading: Bool, at now: Instant
    ) {
        if !isLeading {
            leadership = nil
        } else if leadership?.term != range.leaderTerm {
            leadership = (range.leaderTerm, now)
        }
        guard boundaryVersion != range.boundaryVersion else {
            return meter.endInterval(length: length)
        }
        boundaryVersion = range.boundaryVersion
        measuredSince = now
        meter = LoadMeter()
    }

    /// The time since the range was split or the replica was opened.
    func age(at now: Instant) -> Duration { boundaryVersion == 0 ? .zero : now - measuredSince }

    /// How long the replica has been the leader in `term`.
    func tenure(in term: UInt64, at now: Instant) -> Duration {
        guard let leadership, leadership.term == term else { return .zero }
        return now - leadership.since
    }

    func isBackingOff(at now: Instant) -> Bool { now < retryAt }

    mutating func recordSuccess() { failures = 0 }

    mutating func backOff(interval: Duration, at now: Instant) {
        retryAt = now + interval * (BalancerLimits.backoffIntervals << failures)
        failures = min(failures + 1, BalancerLimits.backoffDoublingsMax)
    }

    /// Returns whether a postponed split should be logged now.
    mutating func recordPostponed(interval: Duration, at now: Instant) -> Bool {
        guard postponeLogAt <= now else { return false }
        postponeLogAt = now + interval * BalancerLimits.postponeLogIntervals
        return true
    }
}
