import Base

/// Measures the share of time in which the generator's busiest thread had work to do.
///
/// That is its CPU time plus its wait for a core. A loop that other processes keep from running is
/// as much of a bottleneck as one that uses a whole core. Confined to the main thread.
package struct GeneratorLoad {
    /// A loop with a backlog never sleeps. The margin covers the kernel's accounting errors.
    static let saturated = 0.95
    /// The kernel adds a wait only when it ends, so a shorter interval is too inaccurate.
    private static let intervalMin = Duration.milliseconds(500)

    private var since: Instant
    /// Seconds by thread.
    private var busy: [String: Double]

    package init(at now: Instant, _ busy: [String: Double] = GeneratorLoad.busySeconds()) {
        (since, self.busy) = (now, busy)
    }

    /// The load since the last call, from 0 to 1. It is 0 if the interval was too short.
    package mutating func take(
        at now: Instant, _ latest: [String: Double] = GeneratorLoad.busySeconds()
    ) -> Double {
        defer { (since, busy) = (now, latest) }
        guard now - since >= Self.intervalMin else { return 0 }
        let most = latest.map { $0.value - (busy[$0.key] ?? $0.value) }.max() ?? 0
        return min(most / (now - since).seconds, 1)
    }

    /// Without scheduler statistics in the kernel, it is only the CPU time.
    package static func busySeconds() -> [String: Double] {
        var seconds: [String: Double] = [:]
        for (thread, ticks) in ThreadSpan.ticksNow() {
            let fields = ProcFile.text("/proc/self/task/\(thread)/schedstat")?.split(separator: " ")
            let nanoseconds = (fields ?? []).prefix(2).compactMap { Double($0) }.reduce(0, +)
            seconds[thread] =
                nanoseconds > 0 ? nanoseconds / 1e9 : ticks / ThreadSpan.ticksPerSecond
        }
        return seconds
    }
}
