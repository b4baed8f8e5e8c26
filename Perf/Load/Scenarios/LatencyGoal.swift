import Base
import PerfReport

/// What `autorate` demands of a rate: latency stays below a bound, and nothing is lost.
package struct LatencyGoal: Sendable {
    private let latencyMax: Duration
    /// The percentile that `latencyMax` applies to, from 0 to 100.
    private let percentile: Double

    package init(latencyMax: Duration, percentile: Double = 99) {
        (self.latencyMax, self.percentile) = (latencyMax, percentile)
    }

    /// A rate passes if it was reached, the latency is within the limit, and every message reached
    /// its intended subscribers exactly once, intact and in order.
    package func holds(_ end: RunEnd, rate: Double, copies: Int) -> Bool {
        guard let latency = end.latency?.value(at: percentile), end.lost == 0,
            end.duplicates == 0, end.orderViolations == 0, end.misrouted ?? 0 == 0,
            end.corrupt ?? 0 == 0
        else { return false }
        return latency <= Double(latencyMax.nanoseconds) / 1000
            && end.receivedPerSecond >= rate * Double(copies) * 0.98
    }

    /// Runs a traffic shape at one rate after another. Each run is reported to the observer, so
    /// that a report can show latency against offered load.
    package func run(
        _ search: inout RateSearch, _ shape: TrafficShape, _ options: LoadOptions,
        _ observer: any RunObserver
    ) throws {
        while let rate = search.next {
            var options = options
            options.perSecond = rate
            let copies = shape.groups(options).compactMap { $0.publishing?.copies }.max() ?? 1
            observer.began("offering \(Int(rate)) messages per second")
            let end = try Throughput(shape, options).run(observer)
            let isHeld = holds(end, rate: rate, copies: copies)
            search.note(rate, holds: isHeld, isGeneratorBound: end.isGeneratorBound == true)
            observer.began(isHeld ? "\(Int(rate))/s passed" : "\(Int(rate))/s failed")
        }
    }
}
