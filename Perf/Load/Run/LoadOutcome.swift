import PerfReport

/// The combined results of all loops of a run.
package struct LoadOutcome: Sendable {
    package var counters = LoadCounters()
    package var latency = LatencyHistogram()
    package var acknowledgement = LatencyHistogram()
    package var sendDelay = LatencyHistogram()
    package var opening = LatencyHistogram(.two)
    package var connack = LatencyHistogram(.two)
    package var suback = LatencyHistogram(.two)
    /// The number of expected deliveries, where that is known.
    package var expected = 0
    package var lost = 0
    /// Messages that were lost although both publisher and subscriber used QoS 1 or 2.
    package var lostPromised = 0
    package var duplicates = 0
    package var orderViolations = 0
    package var failures: [(text: String, count: Int)] = []
    package var turns: UInt64 = 0
    package var reads: UInt64 = 0
    package var sends: UInt64 = 0

    init(
        _ results: [LoopResult], of plan: LoadPlan, failures: [(text: String, count: Int)]
    ) {
        self.failures = failures
        for result in results { add(result) }
        duplicates = Int(counters.duplicates)
        orderViolations = Int(counters.late)
        countLoss(results, of: plan)
    }

    private mutating func add(_ result: LoopResult) {
        counters = counters.adding(result.counters)
        latency.add(result.latency)
        acknowledgement.add(result.acknowledgement)
        sendDelay.add(result.sendDelay)
        opening.add(result.opening)
        connack.add(result.connack)
        suback.add(result.suback)
        turns += result.loopCounters.turns
        reads += result.loopCounters.reads
        sends += result.loopCounters.sends
    }

    /// Each subscriber must have received every message of its streams. In a shared group, one
    /// member must have received each message.
    private mutating func countLoss(_ results: [LoopResult], of plan: LoadPlan) {
        var sent: [Int: Int] = [:]
        for result in results {
            for stream in result.sent { sent[stream.stream, default: 0] += Int(stream.count) }
        }
        var shared: [Int: [TrackedStream]] = [:]
        for tracked in results.flatMap(\.trackers) {
            if tracked.isShared {
                shared[tracked.stream, default: []].append(tracked)
            } else {
                count(
                    tracked.tracker.distinctCount,
                    of: sent[tracked.stream] ?? Self.minimumSentCount([tracked]), tracked, plan)
            }
        }
        for (stream, members) in shared {
            let trackers = members.map(\.tracker)
            var distinct = trackers.reduce(0) { $0 + $1.distinctCount }
            for first in trackers.indices {
                for second in trackers.indices.dropFirst(first + 1) {
                    let overlap = trackers[first].overlap(with: trackers[second])
                    duplicates += overlap
                    distinct -= overlap
                }
            }
            count(distinct, of: sent[stream] ?? Self.minimumSentCount(members), members[0], plan)
        }
        for tracked in results.flatMap(\.trackers) { tracked.tracker.free() }
        if expected == 0 { expected = Int(counters.received) }
    }

    /// A lower bound on the messages that an external publisher sent: all up to the highest
    /// sequence received. The bound is at least 1, because receiving nothing counts as loss.
    private static func minimumSentCount(_ members: [TrackedStream]) -> Int {
        members.reduce(1) { max($0, Int($1.tracker.next)) }
    }

    private mutating func count(
        _ distinct: Int, of sent: Int, _ tracked: TrackedStream, _ plan: LoadPlan
    ) {
        expected += sent
        guard distinct < sent else { return }
        lost += sent - distinct
        if plan.promises(tracked.stream, to: tracked.group) { lostPromised += sent - distinct }
    }

    /// Whether the run violated a guarantee: a fault listed in `end`, abandoned clients,
    /// unacknowledged publishes, or loss at QoS 1 or 2.
    package func isFaulty(_ end: RunEnd) -> Bool {
        end.duplicates > 0 || end.orderViolations > 0 || (end.misrouted ?? 0) > 0
            || (end.corrupt ?? 0) > 0 || lostPromised > 0 || counters.abandoned > 0
            || counters.unacknowledged > 0
    }
}

extension LoadCounters {
    func adding(_ other: LoadCounters) -> LoadCounters {
        var sum = self
        withUnsafeMutableBytes(of: &sum) { sum in
            withUnsafeBytes(of: other) { other in
                for offset in stride(from: 0, to: MemoryLayout<LoadCounters>.size, by: 8) {
                    let both =
                        sum.load(fromByteOffset: offset, as: UInt64.self)
                        &+ other.load(fromByteOffset: offset, as: UInt64.self)
                    sum.storeBytes(of: both, toByteOffset: offset, as: UInt64.self)
                }
            }
        }
        return sum
    }
}
