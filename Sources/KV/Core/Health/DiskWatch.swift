import Base

/// Measures the syncs of this node's log, and decides whether its disk is far slower than those of
/// the other nodes.
///
/// Owned by `MachineHealth`. Invariant: `isSlow` changes only after its opposite has held for
/// `changeAfter` without interruption.
package struct DiskWatch {
    /// A disk is slow if its syncs take at least this long, and `factor` times as long as the
    /// others'. It recovers below half of either.
    private static let slowMin = Duration.milliseconds(100)
    private static let factor = 4
    /// A short stall must not move ranges. A `HoldOff` keeps them from moving back and forth.
    private static let changeAfter = Duration.seconds(3)
    /// Without a write for this long, nothing is known about the disk.
    private static let sampleLifetime = Duration.seconds(60)
    /// The median of five samples ignores two outliers.
    private static let samplesMax = 5

    package private(set) var isSlow = false
    /// The median of the latest samples.
    package private(set) var syncTime = Duration.zero
    private var samples: [Duration] = []
    private var sampledAt = Duration.zero
    private var confirmedAt = Duration.zero

    package init() {}

    /// `sample` is the duration of the last sync since the previous call. `others` is the typical
    /// sync time of the other nodes, if any is known.
    package mutating func review(sample: Duration?, others: Duration?, at time: Duration) {
        if let sample {
            samples = samples.suffix(Self.samplesMax - 1) + [sample]
            syncTime = samples.sorted()[(samples.count - 1) / 2]
            sampledAt = time
        } else if time >= sampledAt + Self.sampleLifetime {
            samples = []
            syncTime = .zero
        }
        let limit = others.map { max($0 * Self.factor, Self.slowMin) / (isSlow ? 2 : 1) }
        let looksSlow = limit.map { syncTime >= $0 } ?? false
        let isDue = (isSlow ? time : sampledAt) >= confirmedAt + Self.changeAfter
        if looksSlow == isSlow || isDue {
            isSlow = looksSlow
            confirmedAt = time
        }
    }
}
