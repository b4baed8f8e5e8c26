import Base
import KV
import Testing

@Suite("Load meters and split policies")
struct SplitPolicyTests {
    /// Measures `intervals` seconds of 10,000 operations each. A nil bucket has no key.
    private func meter(intervals: Int = 3, bucket: (Int) -> UInt8?) -> LoadMeter {
        var meter = LoadMeter()
        for _ in 0..<intervals {
            for number in 0..<10_000 where meter.count(1) {
                let key: [UInt8] = bucket(number).map { [$0, 1, UInt8(number % 200)] } ?? []
                key.withRawSpan { meter.visit($0) }
            }
            meter.endInterval(length: .seconds(1))
        }
        return meter
    }

    /// Splits only between first bytes, as the inbox splits only between buckets.
    private func median(_ meter: LoadMeter) -> RangeStatistics.LoadMedian? {
        meter.median { $0[0] == 255 ? nil : [$0[0] + 1] }
    }

    private var busy: RangeStatistics {
        var range = RangeStatistics(store: .inbox)
        (range.load, range.sustainedLoad, range.age) = (5_000, 5_000, .seconds(60))
        (range.loopUtilization, range.hasSpareLoop) = (0.5, true)
        range.loadMedian = .init(key: [7], smallerShare: 0.4)
        return range
    }

    private func action(_ change: (inout RangeStatistics) -> Void) -> String {
        var range = busy
        change(&range)
        return switch StandardSplitPolicy().decide(range) {
        case .keep: "keep"
        case .postpone: "postpone"
        case .split(let key, _): "split at \(key ?? [])"
        }
    }

    @Test("the median divides the load, not the key space")
    func medianOfLoad() throws {
        let found = try #require(median(meter { UInt8($0 % 40) }))
        #expect((15...25).contains(found.key[0]))
        #expect(found.smallerShare > 0.4)
    }

    @Test("samples are not in step with two keys that alternate")
    func alternating() throws {
        #expect(try #require(median(meter { UInt8($0 % 2) })).smallerShare > 0.35)
    }

    @Test("a hot key has no median, and load without keys counts for neither half")
    func undividedLoad() {
        #expect(median(meter { _ in 9 }) == nil)
        #expect(median(meter { $0 % 3 == 0 ? UInt8($0 % 40) : nil })?.smallerShare ?? 1 < 0.25)
    }

    @Test("load is sustained only for a whole window, and leaves the window again")
    func window() {
        #expect(meter(intervals: 2) { _ in 1 }.sustainedLoad == 0)
        var meter = meter { _ in 1 }
        #expect(meter.sustainedLoad == 10_000)
        meter.endInterval(length: .seconds(1))
        #expect(meter.sustainedLoad == 0 && meter.load == 6_666 && !meter.isIdle)
        for _ in 0..<2 { meter.endInterval(length: .seconds(1)) }
        #expect(meter.load == 0 && meter.isIdle)
    }

    @Test("a busy range is split at its median only if that helps")
    func byLoad() {
        #expect(action { _ in } == "split at [7]")
        #expect(action { $0.sustainedLoad = 1_999 } == "keep")
        #expect(action { $0.age = .seconds(9) } == "keep")
        #expect(action { $0.loopUtilization = 0.01 } == "keep")
        #expect(action { $0.hasSpareLoop = false } == "postpone")
        #expect(action { $0.loadMedian = nil } == "postpone")
        #expect(action { $0.loadMedian?.smallerShare = 0.2 } == "postpone")
    }

    @Test("load causes no split while the cluster loop is the limit, but size does")
    func busyClusterLoop() {
        #expect(action { $0.clusterLoopUtilization = 0.6 } == "postpone")
        let split = "split at [7]"
        #expect(action { ($0.clusterLoopUtilization, $0.loopUtilization) = (0.4, 0.1) } == split)
        #expect(action { ($0.clusterLoopUtilization, $0.loopUtilization) = (0.6, 0.9) } == split)
        #expect(
            action { ($0.clusterLoopUtilization, $0.bytes, $0.keys) = (1, 1 << 30, 2) }
                == "split at []")
    }

    @Test("a large range is split in the middle unless it has one key")
    func bySize() {
        #expect(action { ($0.sustainedLoad, $0.bytes, $0.keys) = (0, 512 << 20, 2) } == "keep")
        #expect(action { ($0.sustainedLoad, $0.bytes, $0.keys) = (0, 1 << 30, 1) } == "postpone")
        #expect(
            action { ($0.hasSpareLoop, $0.bytes, $0.keys) = (false, 1 << 30, 2) } == "split at []")
    }

    @Test("one long queue, and load on many retain ranges, cause no split")
    func withoutGain() {
        #expect(
            action {
                ($0.sustainedLoad, $0.bytes, $0.keys, $0.largestKeyBytes) = (
                    0, 700 << 20, 9, 600 << 20
                )
            } == "postpone")
        #expect(action { ($0.store, $0.rangeCount) = (.retain, 15) } == "split at [7]")
        #expect(action { ($0.store, $0.rangeCount) = (.retain, 16) } == "postpone")
    }

    @Test("a limit of zero disables a policy")
    func disabled() {
        var range = busy
        (range.bytes, range.keys) = (1 << 40, 9)
        let policy = StandardSplitPolicy(load: .init(loadMin: 0), size: .init(bytesMax: 0))
        #expect(policy.decide(range) == .keep)
    }

    @Test("presplitting ends with equal parts", arguments: [1, 2, 5, 16])
    func presplit(count: Int) {
        let policy = PresplitPolicy(count: count)
        var starts: [[UInt8]] = [[]]
        var index = 0
        while index < starts.count {
            var range = RangeStatistics(store: .inbox)
            (range.rangeCount, range.startKey) = (starts.count, starts[index])
            range.endKey = starts.dropFirst(index + 1).first
            if case .split(let key?, _) = policy.decide(range) {
                starts.insert(key, at: index + 1)
            } else {
                index += 1
            }
        }
        let even = RangeMap.initialRanges(store: .inbox, count: count, node: NodeID(1), workers: 1)
        #expect(starts == even.map(\.bounds.start))
        #expect(policy.decide(RangeStatistics(store: .retain)) == .keep)
    }
}
