import Base

/// A moving average of durations in the units of `LatencyMetrics.stamp`.
struct AverageTime {
    /// A sample has the weight of one in this many, so one pause of the machine changes little.
    private static var samples: UInt64 { 64 }

    /// Zero until the first sample.
    private var sum: UInt64 = 0

    /// An average that grows to its samples, so that a slow first one does not decide.
    static var least: Self { Self(sum: 1) }

    var value: UInt32 { UInt32(sum / Self.samples) }

    mutating func add(_ sample: UInt32) {
        sum = sum == 0 ? UInt64(sample) * Self.samples : sum - sum / Self.samples + UInt64(sample)
    }

    /// Follows a lower sample at once, and so stays near the best recent one.
    mutating func add(preferringLow sample: UInt32) {
        add(sample)
        sum = min(sum, UInt64(sample) * Self.samples + 1)
    }

    mutating func halve() { sum -= sum / 2 }
}

/// Decides how soon a closed `Shortcut` is tried again, and whether an open one would slow a
/// publisher down.
struct ShortcutPace {
    private var retryWait = Duration.zero
    /// When the shortcut got its first message since it was last closed.
    private var usedSince: Instant?
    private var roundTrip = AverageTime.least
    /// Of overlapping messages. The first of a burst does not show how long the others take.
    private var bestRoundTrip = AverageTime.least
    /// Whether a message has gone directly since the last `review`.
    private var isUsed = false

    mutating func recordSent(at now: Instant) { if usedSince == nil { usedSince = now } }

    mutating func recordRoundTrip(_ time: UInt32, isOverlapping: Bool) {
        roundTrip.add(time)
        if isOverlapping { bestRoundTrip.add(preferringLow: time) }
        isUsed = true
    }

    /// Called at intervals. A subscriber that no publisher has waited for gets another chance.
    mutating func review() {
        if exchange(&isUsed, with: false) { return }
        roundTrip.halve()
        bestRoundTrip.halve()
    }

    /// Whether a publisher loses nothing, because it has paused for long or because storing would
    /// take no less time.
    func suits(pause: UInt32, storeTime: AverageTime, _ limits: DirectLimits) -> Bool {
        roundTrip.value <= storeTime.value || UInt64(roundTrip.value) * limits.pauseFactor <= pause
    }

    /// The same for a publisher with several messages open. Those wait for each other and for the
    /// CPU, of which storing takes more. Only the best round trip shows a slow subscriber.
    func suitsOverlapping(storeTime: AverageTime) -> Bool { bestRoundTrip.value <= storeTime.value }

    /// Returns the wait for the next query.
    mutating func recordFailure(at now: Instant, _ limits: DirectLimits) -> Duration {
        if let since = usedSince.take(), since + limits.steadyTime <= now { retryWait = .zero }
        retryWait = min(max(retryWait * 2, limits.retryWaitMin), limits.retryWaitMax)
        return retryWait
    }
}
