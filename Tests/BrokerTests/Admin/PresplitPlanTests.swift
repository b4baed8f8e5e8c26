import Base
import KV
import NodeAPI
import Testing

@Suite("Planning the splits of a pre-split")
struct PresplitPlanTests {
    private func bounds(_ starts: [[UInt8]]) -> [KeyBounds] {
        starts.indices.map {
            KeyBounds(start: starts[$0], end: $0 + 1 < starts.count ? starts[$0 + 1] : nil)
        }
    }

    /// Follows the plan, eight splits at a time, and returns the start keys of the ranges.
    private func presplit(_ starts: [[UInt8]], _ store: StoreKind, to count: Int) -> [[UInt8]] {
        var starts = starts
        for _ in 0..<count {
            let ranges = bounds(starts)
            let splits = PresplitPlan.splits(of: ranges, in: store, count: count).prefix(8)
            if splits.isEmpty { break }
            for split in splits.reversed() {
                #expect(ranges[split.index].canBeSplit(at: split.key))
                starts.insert(split.key, at: split.index + 1)
            }
        }
        return starts
    }

    @Test("one range becomes ranges of nearly equal width", arguments: [2, 3, 5, 12, 100])
    func even(count: Int) {
        let starts = presplit([[]], .inbox, to: count)
        let buckets = starts.map { $0.reduce(0) { $0 << 8 | Int($1) } } + [65_536]
        let widths = zip(buckets.dropFirst(), buckets).map { $0 - $1 }
        #expect(widths.count == count)
        #expect(widths.allSatisfy { abs($0 - 65_536 / count) <= 2 }, "\(widths)")
    }

    @Test("the widest range is split first, and a store with enough ranges is not split")
    func uneven() {
        let starts: [[UInt8]] = [[], [0x40, 0, 7], [0x40, 0, 9]]
        #expect(presplit(starts, .retain, to: 5) == starts + [[0x80, 0], [0xC0, 0]])
        #expect(presplit(starts, .retain, to: 3) == starts)
        #expect(presplit(starts, .retain, to: 1) == starts)
    }

    @Test("only the exact filters of dist are divided, and system is never split")
    func stores() {
        #expect(presplit([[], [2]], .dist, to: 3) == [[], [1, 0x80, 0], [2]])
        #expect(presplit([[]], .dist, to: 2) == [[], [1, 0x80, 0]])
        #expect(presplit([[]], .system, to: 2) == [[]])
    }
}
