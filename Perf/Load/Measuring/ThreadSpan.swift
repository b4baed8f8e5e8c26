import FoundationEssentials

/// Measures the CPU time of each thread of this process over an interval.
///
/// Each loop of the generator is one thread. A saturated loop is the bottleneck, however idle the
/// other loops are.
package struct ThreadSpan: Sendable {
    /// Clock ticks by thread at the start of the interval.
    private let ticks: [String: Double]
    static let ticksPerSecond = 100.0
    /// With fewer ticks than this, the error of one tick is too large.
    private static let ticksMin = 20.0

    package init(_ ticks: [String: Double] = ThreadSpan.ticksNow()) { self.ticks = ticks }

    /// Returns the usage of the busiest thread over the interval, which lasted `seconds`. Returns
    /// zero usage if the interval was too short.
    package func busiest(
        seconds: Double, _ now: [String: Double] = ThreadSpan.ticksNow()
    ) -> BusiestThread {
        let most = now.map { $0.value - (ticks[$0.key] ?? 0) }.max() ?? 0
        guard most >= Self.ticksMin else { return BusiestThread() }
        return BusiestThread(cores: most / Self.ticksPerSecond / max(seconds, 1e-9))
    }

    package static func ticksNow() -> [String: Double] {
        let folder = "/proc/self/task"
        let threads = (try? FileManager.default.contentsOfDirectory(atPath: folder)) ?? []
        var ticks: [String: Double] = [:]
        for thread in threads {
            guard let used = ProcFile.ticks("\(folder)/\(thread)/stat") else { continue }
            ticks[thread] = used.user + used.system
        }
        return ticks
    }
}

/// How much of a core the generator's busiest thread used.
package struct BusiestThread: Sendable {
    package var cores = 0.0

    /// Whether the generator, not the broker, may have been the bottleneck.
    package var isLimit: Bool { cores > 0.9 }

    var warning: String? {
        guard isLimit else { return nil }
        return "a generator loop used \(Int(cores * 100)) % of a core, so the generator may be "
            + "the bottleneck; raise --loops"
    }
}
