import Base

/// Measures the load of one replica over a sliding window, and samples the keys that cause it.
///
/// ```
///   window:  | interval | interval | interval | open interval
///   each:    operations per second, and the keys of about every `stride`-th operation
/// ```
/// The message path only calls `count`, which is two additions. A histogram over the key space
/// would cost more, and could not divide wildcard filters, whose keys are not hashed.
///
/// Owned by the replica's worker. Bounded by `BalancerLimits.windowIntervals`, `samplesMax` and
/// `sampleBytesMax`.
///
/// Invariants:
/// - The samples of an interval are spread evenly over its operations.
/// - The first `count` of an interval returns true.
package struct LoadMeter {
    private struct Interval {
        var load: Int
        var samples: [[UInt8]]
    }

    private static let strideMin = 4

    private var operations = 0
    /// The operations to skip before the next sample.
    private var untilSample = 0
    private var stride = Self.strideMin
    /// An empty sample stands for an operation without a key.
    private var samples: [[UInt8]] = []
    private var window: [Interval] = []
    /// Varies the stride, which could otherwise be in step with a repeating pattern of keys.
    private var random = SeededRandom(seed: 1)

    package init() {}

    /// Counts operations. If it returns true, call `visit` for each of them, or `stopSampling`.
    @inline(__always)
    package mutating func count(_ amount: Int) -> Bool {
        operations &+= amount
        guard amount <= untilSample else { return true }
        untilSample &-= amount
        return false
    }

    /// Passes over one operation, and keeps its key if a sample is due.
    package mutating func visit(_ key: RawSpan) {
        untilSample -= 1
        guard untilSample < 0 else { return }
        samples.append(key.extracting(first: BalancerLimits.sampleBytesMax).array)
        if samples.count == BalancerLimits.samplesMax {
            samples = samples.indices.filter { !$0.isMultiple(of: 2) }.map { samples[$0] }
            stride *= 2
        }
        untilSample = stride / 2 + Int(random.next() % UInt64(stride))
    }

    /// Takes no more samples in this interval.
    package mutating func stopSampling() { untilSample = .max }

    /// Ends the open interval, which has lasted for `length`.
    package mutating func endInterval(length: Duration) {
        if window.count == BalancerLimits.windowIntervals { window.removeFirst() }
        let seconds = max(length / .seconds(1), 0.001)
        window.append(Interval(load: Int(Double(operations) / seconds), samples: samples))
        stride = max(Self.strideMin, operations / BalancerLimits.samplesMax)
        operations = 0
        untilSample = 0
        samples = []
    }

    /// Whether a whole window has been measured.
    package var isWindowFull: Bool { window.count == BalancerLimits.windowIntervals }

    /// Whether the window has seen no operation.
    package var isIdle: Bool { window.allSatisfy(\.samples.isEmpty) }

    /// The mean operations per second.
    package var load: Int { window.reduce(0) { $0 + $1.load } / max(window.count, 1) }

    /// The operations per second in the quietest interval, or 0 until the window is full.
    package var sustainedLoad: Int { isWindowFull ? window.map(\.load).min() ?? 0 : 0 }

    /// The key that divides the sampled load most evenly. `splitKey` returns the first key at or
    /// after its argument at which the range can be split. Load without a key counts for neither
    /// half.
    package func median(splitKey: ([UInt8]) -> [UInt8]?) -> RangeStatistics.LoadMedian? {
        let all = window.flatMap(\.samples)
        let keys = all.filter { !$0.isEmpty }.sorted { KeyOrder.compare($0, $1) < 0 }
        guard keys.count >= BalancerLimits.samplesMin else { return nil }
        var best: (key: [UInt8], smaller: Int)?
        var below = 0
        for sample in keys {
            guard let key = splitKey(sample) else { continue }
            while below < keys.count, KeyOrder.compare(keys[below], key) < 0 { below += 1 }
            let smaller = min(below, keys.count - below)
            if smaller > best?.smaller ?? 0 { best = (key, smaller) }
            if below * 2 >= keys.count { break }
        }
        return best.map { .init(key: $0.key, smallerShare: Double($0.smaller) / Double(all.count)) }
    }
}
