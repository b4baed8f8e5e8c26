import Base

/// An average of durations in the units of `LatencyMetrics.stamp`. A single pause of the machine
/// hardly changes it, because a sample counts as at most about twice the average.
struct AverageTime {
    /// Lets a small average grow.
    private static var stepMin: UInt32 { 64 }
    /// A sample has the weight of one in this many.
    private static var samples: UInt64 { 8 }

    /// Zero until the first sample.
    private(set) var value: UInt32 = 0

    /// An average that grows to its samples, so that a slow first one does not decide.
    static var least: Self { Self(value: 1) }

    mutating func add(_ sample: UInt32) {
        guard value != 0 else { return value = max(sample, 1) }
        let bounded = min(UInt64(sample), 2 * UInt64(value) + UInt64(Self.stepMin))
        value = UInt32(((Self.samples - 1) * UInt64(value) + bounded) / Self.samples + 1)
    }

    mutating func halve() { value -= value / 2 }
}

/// Decides how soon a closed `Shortcut` is tried again, and whether an open one would slow a
/// publisher down.
struct ShortcutPace {
    private var retryWait = Duration.zero
    /// When the shortcut got its first message since it was last closed.
    private var usedSince: Instant?
    private var roundTrip = AverageTime.least
    /// Whether a message has gone directly since the last `review`.
    private var isUsed = false

    mutating func recordSent(at now: Instant) { if usedSince == nil { usedSince = now } }

    mutating func recordRoundTrip(_ time: UInt32) {
        roundTrip.add(time)
        isUsed = true
    }

    /// Called at intervals. A subscriber that no publisher has waited for gets another chance.
    mutating func review() { if !exchange(&isUsed, with: false) { roundTrip.halve() } }

    /// Whether a publisher loses nothing, because it has paused for long or because storing would
    /// take no less time.
    func suits(pause: UInt32, storeTime: AverageTime, _ limits: DirectLimits) -> Bool {
        roundTrip.value <= max(pause / limits.pauseFactor, storeTime.value)
    }

    /// Returns the wait for the next query.
    mutating func recordFailure(at now: Instant, _ limits: DirectLimits) -> Duration {
        if let since = usedSince.take(), since + limits.steadyTime <= now { retryWait = .zero }
        retryWait = min(max(retryWait * 2, limits.retryWaitMin), limits.retryWaitMax)
        return retryWait
    }
}
