import Base
import FoundationEssentials
import PerfLoad
import TestKit
import Testing

@Suite("Shards")
struct ShardTests {
    private static let millisecond = 1_000_000

    @Test("the shards of a group have each index and each ordinal once")
    func shares() {
        for count in [1, 2, 4, 7] {
            for clients in [1, 3, 4, 10, 101] {
                let shards = (0..<count).map { Shard(position: $0, count: count) }
                #expect(shards.flatMap { $0.share(of: clients) } == Array(0..<clients))
                let ordinals = shards.flatMap { shard in
                    shard.share(of: clients).map { shard.ordinal(of: $0, among: clients) }
                }
                #expect(ordinals.sorted() == Array(0..<clients))
            }
        }
        #expect(Shard("2/4") == Shard(position: 1, count: 4))
        for text in ["0/4", "5/4", "1/0", "1", "1/", "1/2/3", "a/b", "1/257"] {
            #expect(Shard(text) == nil, "\(text)")
        }
    }

    @Test("packed numbers are decoded as they were, and close ones take a byte each")
    func packing() throws {
        let numbers = PackedNumbers([0, .max, 0, 1 << 31, 127, 128, 5, 5])
        let text = try JSONEncoder().encode(numbers)
        #expect(try JSONDecoder().decode(PackedNumbers.self, from: text) == numbers)
        #expect(try JSONEncoder().encode(PackedNumbers(Array(9_000..<12_000))).count < 4_100)
    }

    @Test("a tracker is rebuilt from the ranges that it has seen", arguments: Seed.series(5))
    func ranges(seed: Seed) {
        var random = seed.random()
        var tracker = StreamTracker()
        let seen = (70..<900 as Range<UInt32>).filter { _ in random.chance(percent: 80) }
        for sequence in seen { _ = tracker.note(sequence) }
        let rebuilt = StreamTracker(seen: tracker.seen)
        #expect((0..<1_000).filter(rebuilt.hasSeen) == seen)
        #expect(rebuilt.distinctCount == seen.count)
        tracker.free()
        rebuilt.free()
    }

    // MARK: Histories

    /// One message in each tick, except during a pause in the middle. Two are in flight.
    private static func history(ticks: Int) -> (PublishHistory, sent: [UInt32]) {
        var history = PublishHistory(streams: [7])
        var sent: [UInt32] = [0]
        for tick in 1...ticks {
            let isPaused = (ticks / 2..<ticks * 6 / 10).contains(tick)
            let count = sent[tick - 1] + (isPaused ? 0 : 1)
            sent.append(count)
            history.record(sent: [count], answered: [count - min(count, 2)], at: tick)
        }
        return (history, sent)
    }

    @Test("a history bounds the true counts, keeps a pause exactly, and does not grow")
    func bounds() throws {
        let (history, sent) = Self.history(ticks: 5_000)
        for (tick, count) in sent.enumerated() {
            #expect(history.sentAtMost(0, at: tick) >= count)
            #expect(history.sentAtLeast(0, at: tick) <= count)
            #expect(history.answeredAtLeast(0, at: tick) <= count - min(count, 2))
            #expect(history.sentAtMost(0, at: tick) - history.sentAtLeast(0, at: tick) < 400)
        }
        #expect(history.sentAtMost(0, at: 2_800) == history.sentAtLeast(0, at: 2_800))
        let short = try JSONEncoder().encode(Self.history(ticks: 500).0)
        #expect(try JSONEncoder().encode(history).count < short.count * 5 / 4)
    }

    @Test("a subscriber is owed only what was sent after its SUBACK by either clock")
    func owed() {
        var history = PublishHistory(streams: [0])
        for tick in 1...20 {
            history.record(sent: [UInt32(tick * 10)], answered: [UInt32(tick * 10)], at: tick)
        }
        let stream = PublishedStream(history, publisher: 0, offset: -2...3)
        var period = SubscriptionPeriod(from: 5, first: [.max])
        #expect(period.owed(at: 0, of: stream).isEmpty)
        period.owedUntil = 15
        #expect(period.owed(at: 0, of: stream) == 80..<130)
        // A redelivery does not move the start, but a new message does.
        period.note(12, at: 0, due: 1)
        period.note(60, at: 0, due: 6)
        period.note(150, at: 0, due: 15)
        #expect(period.owed(at: 0, of: stream) == 60..<151)
        #expect(period.abandoned(at: 0, of: stream) == 151..<200)
        period.releasedAt = 14
        #expect(period.abandoned(at: 0, of: stream) == 151..<170)
        // What was answered after the shard had stopped waiting fails the verdict if it is missing.
        #expect(period.unchecked(at: 0, of: stream) == 151..<200)
        period.hasLeft = true
        #expect(period.unchecked(at: 0, of: stream).isEmpty)
    }

    // MARK: Shared groups

    /// Deals the messages of three streams to four generators, with `copies` of each.
    private static func receipts(
        _ random: inout SeededRandom, capacity: Int, copies: (UInt32, UInt32) -> Int
    ) -> SharedReceipts {
        let streams: [UInt32] = [0, 5, 9_000_000]
        var parts = (0..<4).map { _ in SharedDeliveries(streams: 3, capacity: capacity) }
        for (position, stream) in streams.enumerated() {
            for sequence in 0..<2_000 as Range<UInt32> {
                for _ in 0..<copies(stream, sequence) {
                    parts[random.below(4)].add(
                        .init(stream: stream, sequence: sequence), at: position)
                }
            }
        }
        var receipts = SharedReceipts(parts, streams)
        for position in streams.indices { receipts.expect(RangeSet(0..<2_000), at: position) }
        return receipts
    }

    @Test(
        "duplicates in other generators hide no loss of a shared group", arguments: Seed.series(5))
    func exact(seed: Seed) {
        var random = seed.random()
        var receipts = Self.receipts(&random, capacity: 2_000) { stream, sequence in
            stream == 5 && sequence == 777 ? 0 : sequence % 4 == 0 ? 3 : 1
        }
        let isExact = receipts.reconcile()
        #expect(isExact)
        let all = RangeSet<UInt32>(0..<2_000)
        let received = (0..<3).map { receipts.received(at: $0, owed: all) }
        #expect(received.map(\.seen) == [all, all.subtracting(RangeSet(777..<778)), all])
        #expect(received.map(\.extraCopies) == [1_000, 1_000, 1_000])
    }

    @Test("with too many differences to list, the counts give the least possible loss")
    func estimated() {
        var random = SeededRandom(seed: 1)
        var receipts = Self.receipts(&random, capacity: 100) { _, sequence in
            sequence % 4 == 0 ? 0 : 1
        }
        let isExact = receipts.reconcile()
        #expect(!isExact)
        let owed = RangeSet<UInt32>(100..<2_000)
        #expect(owed.subtracting(receipts.received(at: 1, owed: owed).seen).size == 400)
    }

    // MARK: Clocks

    @Test("messages in both directions bound the clock error, also through a third generator")
    func ring() {
        // Each message takes 1 ms. The clocks of 1 and 2 are 50 ms ahead and 20 ms behind.
        let fastest: [[Int?]] = [[nil, nil, 21], [51, nil, nil], [nil, -69, nil]]
        let clocks = ClockOffsets(fastest: fastest, kernelErrors: [nil, nil, nil])
        #expect(clocks.range(from: 0, to: 1) == 48...51)
        #expect(clocks.latencyError == 72)
        #expect(clocks.provenDifference == 69)
    }

    @Test("with messages in one direction, only the kernels can bound the clock error")
    func oneWay() {
        let unit = Self.millisecond
        func error(transit: Int, _ kernels: [Int?]) -> Int? {
            ClockOffsets(fastest: [[nil, transit], [nil, nil]], kernelErrors: kernels).latencyError
        }
        #expect(error(transit: unit, [nil, 2 * unit]) == nil)
        #expect(error(transit: unit, [3 * unit, 2 * unit]) == 5 * unit)
        // A message that arrived 9 ms before it was sent disproves the kernels.
        #expect(error(transit: -9 * unit, [3 * unit, 2 * unit]) == nil)
    }
}
