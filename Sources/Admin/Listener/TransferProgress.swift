import Base

/// Finds out from samples whether a transfer is still moving.
struct TransferProgress {
    /// The number of samples within the time that a transfer may be silent.
    static let samplesPerTimeout = 15

    private var lastSample: Int?
    /// The start of the transfer, or the last time that a sample differed from the one before.
    private(set) var movedAt: Instant

    init(now: Instant) { movedAt = now }

    /// `sample` is a number that changes whenever bytes move.
    mutating func record(_ sample: Int, now: Instant) {
        if exchange(&lastSample, with: sample) != sample { movedAt = now }
    }
}
