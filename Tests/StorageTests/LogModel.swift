import Base
import KV
import RangeSimulation

/// A reference model of a log's contents, in plain dictionaries.
struct LogModel: Equatable {
    struct Range: Equatable {
        var vote: StoredVote
        var compacted = LogPosition.zero
        var entries: [LogRecovery.Entry] = []

        var lastIndex: UInt64 { compacted.index + UInt64(entries.count) }
    }

    var ranges: [RangeID: Range] = [:]
    var removed: [RangeID: UInt64] = [:]

    init() {}

    init(_ recovery: LogRecovery) {
        for range in recovery.ranges {
            ranges[range.id] = Range(
                vote: range.vote, compacted: range.compacted, entries: range.entries)
        }
        removed = recovery.removed
    }

    /// Makes a random change to a range, both in the model and in `batch`.
    mutating func change(_ id: RangeID, _ batch: LogBatch, _ random: inout SeededRandom) {
        guard var range = ranges[id] else {
            let vote = StoredVote(replica: (removed[id] ?? 0) + 1, term: 1, vote: 0, commit: 0)
            ranges[id] = Range(vote: vote)
            return batch.setVote(vote, of: id)
        }
        switch random.below(20) {
        case 0:
            ranges[id] = nil
            removed[id] = range.vote.replica
            return batch.remove(id, replica: range.vote.replica)
        case 1:
            range.compacted = LogPosition(
                index: range.lastIndex + UInt64(random.below(9)), term: range.vote.term)
            range.entries = []
            batch.reset(id, to: range.compacted)
        case 2...5 where !range.entries.isEmpty:
            let count = 1 + random.below(range.entries.count)
            range.compacted = LogPosition(
                index: range.compacted.index + UInt64(count), term: range.entries[count - 1].term)
            range.entries.removeFirst(count)
            batch.compact(id, through: range.compacted)
        case 6...8:
            range.vote.term += 1
            range.vote.vote = UInt64(random.below(4))
            batch.setVote(range.vote, of: id)
        default:
            let replaced = random.chance(percent: 30) ? random.below(range.entries.count + 1) : 0
            range.entries.removeLast(replaced)
            batch.beginEntries(of: id, at: range.lastIndex + 1)
            for _ in 0...random.below(4) {
                let size = random.chance(percent: 5) ? 3_000 : random.below(60)
                // Some entries are all zeros, because data lost in a crash also reads as zeros.
                let byte = random.chance(percent: 20) ? 0 : UInt8(random.below(256))
                let entry = LogRecovery.Entry(
                    term: range.vote.term, kind: UInt8(random.below(4)),
                    bytes: Array(repeating: byte, count: size))
                range.entries.append(entry)
                batch.appendEntry(term: entry.term, kind: entry.kind, entry.bytes.span.bytes)
            }
        }
        ranges[id] = range
    }
}

/// A log under a random workload, on a disk that may lose power at any moment.
struct LogWorkload {
    let disk: SimulatedDisk
    var random: SeededRandom
    /// The states that the log may have after a crash: the last synced state and every later one.
    var possible = [LogModel()]
    /// The number of segments removed, across all restarts.
    var removals = 0

    static let segmentBytesMax = 2_000
    static let ranges = (1...3).map { RangeID(store: .inbox, number: $0) }

    init(seed: UInt64) {
        disk = SimulatedDisk(seed: seed &+ 1)
        random = SeededRandom(seed: seed)
    }

    /// Simulates one process run: opens the log and writes `groups` groups. Returns what recovery
    /// found.
    mutating func runProcess(groups: Int) throws(StoreError) -> LogRecovery {
        let (log, recovery) = try EntryLog.open(
            disk, as: EntryLogTests.identity, segmentBytesMax: Self.segmentBytesMax)
        let found = LogModel(recovery)
        guard possible.contains(found), recovery.damage.isEmpty else { return recovery }
        possible = [found]
        for _ in 0..<groups { try write(log) }
        return recovery
    }

    private mutating func write(_ log: EntryLog) throws(StoreError) {
        var model = possible[possible.count - 1]
        let batches = (0...random.below(3)).map { _ in LogBatch() }
        for batch in batches {
            for _ in 0...random.below(3) {
                model.change(Self.ranges[random.below(Self.ranges.count)], batch, &random)
            }
        }
        possible.append(model)
        try log.append(batches)
        if random.chance(percent: 60) {
            try log.sync()
            possible.removeFirst(possible.count - 1)
        }
        if log.hasCompacted { removals += try log.removeCovered() }
    }
}
