import Base

/// The log's metadata for one range, without its entries.
struct RangeLog: Equatable {
    /// The range has entries up to `last` in this segment. Its entries in later segments start
    /// after `last`.
    struct Span: Equatable {
        var segment: UInt64
        var last: UInt64
    }

    var vote: StoredVote
    /// Everything up to here is in the state store.
    var compacted = LogPosition.zero
    /// The newest entry, or `compacted` without any.
    var last = LogPosition.zero
    /// The entries after `compacted` up to this index were in a part of the log that is lost. Zero
    /// if none are missing.
    var missingThrough: UInt64 = 0
    /// Whether a record of the range, possibly a vote, was lost. The replica must not participate
    /// under this ID. Stays set until the replica is removed.
    var isDamaged = false
    /// The segments that the range still needs, in ascending order.
    var spans: [Span] = []

    var isMissingEntries: Bool { missingThrough > compacted.index }
    /// The index of the first available entry, if there is one.
    var firstKept: UInt64 { max(compacted.index, missingThrough) + 1 }

    mutating func append(from first: UInt64, through last: LogPosition, in segment: UInt64) {
        missingThrough = min(missingThrough, first - 1)
        self.last = last
        while let span = spans.last, span.last >= first {
            spans.removeLast()
            let before = spans.last?.last ?? compacted.index
            // Keep the part of the span that precedes the new entries.
            if first - 1 > before {
                spans.append(Span(segment: span.segment, last: first - 1))
                break
            }
        }
        if spans.last?.segment == segment { spans.removeLast() }
        spans.append(Span(segment: segment, last: last.index))
    }

    mutating func compact(through position: LogPosition) {
        guard position.index > compacted.index else { return }
        compacted = position
        spans.removeAll { $0.last <= position.index }
        if missingThrough <= position.index { missingThrough = 0 }
    }

    mutating func reset(to position: LogPosition) {
        compacted = position
        last = position
        missingThrough = 0
        spans = []
    }
}

/// The metadata of all ranges in a log, updated record by record. Writing and recovery use the same
/// code.
///
/// One range costs about 150 bytes, a removed one 50; both are bounded by the ranges that this node
/// ever held.
struct LogTable: Equatable {
    var ranges: [RangeID: RangeLog] = [:]
    /// The highest replica id that was removed, by range.
    var removed: [RangeID: UInt64] = [:]
    /// The last entry that a removed replica had applied, where that is known.
    var ends: [RangeID: LogPosition] = [:]

    /// A record that is inconsistent with the earlier ones. This is a bug when writing, and
    /// corruption when reading.
    struct Contradiction: Error {
        var problem: String
    }

    mutating func apply(
        _ record: LogRecord, in segment: UInt64
    ) throws(Contradiction) {
        switch record {
        case .entries(let id, let first, let count, let lastTerm, _):
            try change(id) { range throws(Contradiction) in
                guard count > 0, first > range.compacted.index, first <= range.last.index + 1 else {
                    throw Contradiction(
                        problem: "\(count) entries from \(first), log end \(range.last.index), "
                            + "compacted through \(range.compacted.index)")
                }
                let last = LogPosition(index: first + UInt64(count) - 1, term: lastTerm)
                range.append(from: first, through: last, in: segment)
            }
        case .vote(let id, let vote): try setVote(vote, of: id)
        case .compacted(let id, let position):
            try change(id) { range throws(Contradiction) in
                guard position.index <= range.last.index else {
                    throw Contradiction(
                        problem: "compacted to \(position.index), past the end \(range.last.index)")
                }
                range.compact(through: position)
            }
        case .reset(let id, let position):
            try change(id) { range throws(Contradiction) in range.reset(to: position) }
        case .removed(let id, let replica, let applied):
            ranges[id] = nil
            removed[id] = max(removed[id] ?? 0, replica)
            if applied.index > ends[id]?.index ?? 0 { ends[id] = applied }
        case .summary: break
        }
    }

    private mutating func change(
        _ id: RangeID, _ body: (inout RangeLog) throws(Contradiction) -> Void
    ) throws(Contradiction) {
        guard let index = ranges.index(forKey: id) else {
            throw Contradiction(problem: "\(id) has a record before its first vote record")
        }
        try body(&ranges.values[index])
    }

    private mutating func setVote(_ vote: StoredVote, of id: RangeID) throws(Contradiction) {
        if let index = ranges.index(forKey: id) {
            guard ranges.values[index].vote.replica == vote.replica else {
                throw Contradiction(problem: "\(id) changes its replica id")
            }
            ranges.values[index].vote = vote
            return
        }
        guard vote.replica > removed[id] ?? 0 else {
            throw Contradiction(problem: "\(id) reuses the replica id \(vote.replica)")
        }
        ranges[id] = RangeLog(vote: vote)
    }

    /// The oldest segment that some range needs.
    var oldestNeeded: UInt64? { ranges.values.lazy.compactMap(\.spans.first?.segment).min() }

    /// Ranges whose entries keep a segment from being removed, in order.
    func ranges(pinning segment: UInt64) -> [RangeID] {
        ranges.filter { ($0.value.spans.first?.segment ?? .max) <= segment }.keys.sorted()
    }

    // MARK: The summary of a segment

    /// count u32, then for each range: range id, flags u8 (1 damaged), vote, compacted, last; then
    /// count u32, and for each removed one: range id, replica id u64; then count u32, and for each
    /// whose end is known: range id, last entry applied.
    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: UInt32(ranges.count))
        for id in ranges.keys.sorted() {
            guard let range = ranges[id] else { continue }
            writer.append(rangeID: id)
            writer.append(range.isDamaged ? 1 : 0)
            range.vote.encode(into: &writer)
            range.compacted.encode(into: &writer)
            range.last.encode(into: &writer)
        }
        writer.append(bigEndian: UInt32(removed.count))
        for id in removed.keys.sorted() {
            writer.append(rangeID: id)
            writer.append(bigEndian: removed[id] ?? 0)
        }
        writer.append(bigEndian: UInt32(ends.count))
        for (id, end) in ends.sorted(by: { $0.key < $1.key }) {
            writer.append(rangeID: id)
            end.encode(into: &writer)
        }
    }

    init() {}

    /// Parses a summary. Entries after the compacted position count as missing until they are found
    /// in this segment or a later record makes them unnecessary. Until then they pin the segment
    /// `oldest`.
    init(
        summary bytes: RawSpan, reader: inout ByteReader, oldest: UInt64
    ) throws(ByteShortage) {
        for _ in 0..<(try reader.readUInt32(bytes)) {
            let id = try reader.readRangeID(bytes)
            let flags = try reader.readUInt8(bytes)
            var range = RangeLog(vote: try StoredVote(bytes, reader: &reader))
            range.isDamaged = flags & 1 != 0
            range.compacted = try LogPosition(bytes, reader: &reader)
            range.last = try LogPosition(bytes, reader: &reader)
            if range.last.index > range.compacted.index {
                range.missingThrough = range.last.index
                range.spans = [.init(segment: oldest, last: range.last.index)]
            }
            ranges[id] = range
        }
        for _ in 0..<(try reader.readUInt32(bytes)) {
            let id = try reader.readRangeID(bytes)
            removed[id] = try reader.readUInt64(bytes)
        }
        // Logs from earlier releases do not have this section.
        if reader.isAtEnd { return }
        for _ in 0..<(try reader.readUInt32(bytes)) {
            let id = try reader.readRangeID(bytes)
            ends[id] = try LogPosition(bytes, reader: &reader)
        }
    }

    /// Whether a summary matches the state built from the preceding records.
    func agrees(with summary: LogTable) -> Bool {
        removed == summary.removed && ends == summary.ends && ranges.count == summary.ranges.count
            && ranges.allSatisfy { id, range in
                guard let other = summary.ranges[id] else { return false }
                return range.vote == other.vote && range.compacted == other.compacted
                    && range.last == other.last
            }
    }
}
