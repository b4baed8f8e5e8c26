import Base

/// A step of a split on one worker.
package enum SplitStep: CaseIterable, Sendable {
    /// The leader has accepted the request, and has not applied the entry.
    case proposed
    /// State is moving between the halves in memory.
    case moving
    /// Stored values are being copied to the upper half.
    case copying
    /// The upper half has no leader yet.
    case electing
    /// The upper half has a leader, but is in no checkpoint yet.
    case unstored
}

/// The work that a host still has to do for a split whose entry it has applied.
///
/// ```
///   entry applied -> moving: both halves are paused -> copying: both halves run -> complete
/// ```
/// Stored inline in a `RangeHost`. Invariant: at most one split of a worker is incomplete, and
/// `isIncomplete` is true for as long as it is.
struct SplitProgress {
    /// The two halves of a split.
    struct Halves {
        let lower: RangeReplica
        let upper: RangeReplica
    }

    /// The halves between which state is being moved in memory. Neither is given any input.
    private(set) var moving: Halves?
    /// Whether a local replica may still be moving or copying data. May be true for too long.
    private(set) var isIncomplete = false
    /// Whether a replica is waiting for the incomplete split.
    var isAwaited = false
    /// See `SplitLimits.stepsPerTurn`.
    var stepsPerTurn = SplitLimits.stepsPerTurn

    func isPaused(_ replica: RangeReplica) -> Bool {
        moving.map { $0.lower === replica || $0.upper === replica } ?? false
    }

    mutating func beginMoving(_ halves: Halves) {
        invariant(moving == nil, "\(halves.lower.descriptor.id) is split during another split")
        moving = halves
        isIncomplete = true
    }

    mutating func endMoving() { moving = nil }

    /// Records whether a machine is still copying data.
    mutating func update(isCopying: Bool) { isIncomplete = isCopying || moving != nil }
}
