import Base
import KV
import Testing

@Suite("Returning disk space and memory")
struct SpaceTests {
    private static func sample(
        _ mebibytes: UInt64, _ number: UInt64 = 1, _ bounds: KeyBounds = .all,
        isChanged: Bool = true
    ) -> SpaceReclaimer.Sample {
        SpaceReclaimer.Sample(
            RangeID(store: .inbox, number: number), bounds, bytes: mebibytes << 20,
            isChanged: isChanged)
    }

    private var reclaimer = SpaceReclaimer()

    init() { reclaimer.noteCheckpoint(of: [Self.sample(400)]) }

    /// Whether each review asks for a checkpoint.
    private mutating func reviews(_ sizes: [UInt64]) -> [Bool] {
        sizes.map { reclaimer.review([Self.sample($0)], now: .zero) }
    }

    @Test("a range that has stopped shrinking is compacted once, after its checkpoint")
    mutating func ended() {
        let (wanted, early) = (reviews([200, 0, 0]), reclaimer.takeRequests())
        #expect(wanted == [false, false, true] && early.isEmpty)
        reclaimer.noteCheckpoint(of: [Self.sample(0)])
        let (requests, later) = (reclaimer.takeRequests(), reviews([0, 0]))
        #expect(requests == [CompactionRequest(bounds: .all, liveBytes: 0)])
        #expect(later == [false, false] && reclaimer.nextReview == .distantFuture)
    }

    @Test("a range whose deletions are stored already is compacted without a checkpoint")
    mutating func stored() {
        for _ in 0..<2 { _ = reclaimer.review([Self.sample(0, isChanged: false)], now: .zero) }
        let requests = reclaimer.takeRequests()
        #expect(requests.count == 1)
    }

    @Test("a range that keeps shrinking is compacted within a minute")
    mutating func draining() {
        let wanted = reviews((0..<12).map { 200 - $0 })
        #expect(wanted.firstIndex(of: true) == 11)
    }

    @Test("neither a small deletion nor a split causes a compaction")
    mutating func unchanged() {
        let halves = [
            Self.sample(175, 1, KeyBounds(start: [], end: [8])),
            Self.sample(175, 2, KeyBounds(start: [8], end: nil)),
        ]
        var wanted = reviews([350, 350])
        for _ in 0..<3 { wanted.append(reclaimer.review(halves, now: .zero)) }
        #expect(!wanted.contains(true))
    }

    @Test("large layers are written once their ranges are idle, and not again soon")
    func idle() {
        var idle = IdleCheckpoints()
        let wanted = [(1, 1), (1, 9_000), (100, 9_000), (1, 9_000)].map { entries, kibibytes in
            for _ in 0..<entries { idle.noteEntry(at: .zero) }
            return idle.review(layerBytes: kibibytes << 10, now: .zero)
        }
        idle.noteEntry(at: .zero)
        #expect(wanted == [false, false, false, true])
        #expect(idle.nextReview == Instant.zero + IdleCheckpoints.interval)
    }
}
