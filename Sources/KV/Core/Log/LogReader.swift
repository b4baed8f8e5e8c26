import Base
import Raft

/// Reads a whole log at startup: first each segment, then the entries that are still needed.
///
/// Memory use is one segment, 32 bytes per entry, and the small entries after the checkpoint. The
/// reader never guesses the contents of a corrupt part. It resumes at the next segment, which
/// begins with a summary, and a range counts as intact again if the unreadable entries are in the
/// state store by now. No file is modified.
struct LogReader {
    let disk: any LogDisk
    let identity: LogIdentity
    private let largeBytesMin: Int
    var table = LogTable()
    var recovery = LogRecovery()
    /// The segments to keep, with the sizes that they should have.
    var sizes: [(number: UInt64, size: Int)] = []
    /// The newest segment, if a crash interrupted its creation.
    var unused: UInt64?
    private var positions: [RangeID: [SegmentReader.Position]] = [:]
    /// True if part of the log could not be read, which makes `table` invalid until the next
    /// summary.
    private var isLost = true

    /// A log of unknown length continues this many segments later, beyond any length that its peers
    /// remember. Otherwise they would take it for an old copy at its next start.
    private static let lostSegmentsMax: UInt64 = 1 << 16

    private typealias Fault = SegmentReader.Fault

    init(_ disk: any LogDisk, identity: LogIdentity, largeBytesMin: Int = .max) throws(StoreError) {
        self.disk = disk
        self.largeBytesMin = largeBytesMin
        self.identity = identity
        let numbers = try disk.segments()
        for number in numbers { try readSegment(number, isNewest: number == numbers.last) }
        checkLength()
        markDamaged()
        try collect()
    }

    /// A short file looks like an interrupted write, but no interruption loses what was synced.
    private mutating func checkLength() {
        recovery.end = sizes.last.map { LogMark(segment: $0.number, size: $0.size) } ?? .zero
        let end = recovery.end
        if let mark = disk.syncedMark {
            guard end < mark else { return }
            let problem = "is missing or truncated: \(mark.size) bytes had been synced"
            report(mark.segment, end.segment == mark.segment ? end.size : 0, problem)
            recovery.lostMark = mark
        } else {
            guard !sizes.isEmpty else { return }
            report(end.segment, end.size, LogRecovery.unreadableMark)
            recovery.lostMark = LogMark(segment: end.segment + Self.lostSegmentsMax, size: 0)
        }
        recovery.cut = nil
        isLost = true
    }

    private mutating func report(_ segment: UInt64, _ offset: Int, _ problem: String) {
        recovery.damage.append(
            .init(path: disk.path(of: segment), offset: offset, problem: problem))
    }

    // MARK: One segment

    private mutating func readSegment(_ number: UInt64, isNewest: Bool) throws(StoreError) {
        var bytes = try disk.read(number)
        // Zeros are written ahead of the groups, and every group ends with a byte that is not zero.
        bytes.removeLast(bytes.count - (bytes.lastIndex { $0 != 0 }.map { $0 + 1 } ?? 0))
        let reader = SegmentReader(number: number, identity: identity)
        guard let fault = try readAll(bytes.span.bytes, reader) else {
            sizes.append((number, bytes.count))
            return
        }
        // Only the newest segment can have been in the middle of a write.
        if isNewest, let group = fault.group,
            bytes.withUnsafeBytes({ reader.isTorn($0, at: group) })
        {
            // A torn first group means that the segment is unused: nothing is appended before that
            // group is fsynced.
            let size = group > SegmentHead.byteCount ? group : 0
            if size > 0 { sizes.append((number, size)) } else { unused = number }
            recovery.cut = .init(
                path: disk.path(of: number), offset: size, byteCount: bytes.count - size)
            return
        }
        report(number, fault.offset, fault.problem)
        isLost = true
        sizes.append((number, bytes.count))
    }

    /// Reads as much of a segment as possible. Returns the fault that stopped it, if any.
    private mutating func readAll(
        _ bytes: RawSpan, _ reader: SegmentReader
    ) throws(StoreError) -> Fault? {
        guard let head = try readHead(bytes, reader.number) else {
            return Fault(offset: 0, problem: "the segment header is damaged", group: 0)
        }
        checkChain(head)
        do throws(Fault) {
            var offset = SegmentHead.byteCount
            repeat {
                let (records, end) = try reader.group(bytes, at: offset)
                if offset == SegmentHead.byteCount {
                    try takeSummary(records, bytes, reader.number)
                } else {
                    for record in records { try apply(record, bytes, reader, offset) }
                }
                offset = end
            } while offset < bytes.byteCount
            return nil
        } catch {
            return error
        }
    }

    /// Returns nil if the header is corrupt.
    private func readHead(
        _ bytes: RawSpan, _ number: UInt64
    ) throws(StoreError) -> SegmentHead? {
        let path = disk.path(of: number)
        let head: SegmentHead
        do throws(SegmentHead.Fault) {
            head = try SegmentHead(bytes)
        } catch .newerVersion(let version) {
            throw StoreError(
                .newerFormat, path,
                "has format version \(version), this release reads up to \(SegmentHead.version)")
        } catch {
            return nil
        }
        guard head.identity == identity else {
            throw StoreError(
                .foreign, path,
                "belongs to node \(head.identity.node.rawValue) of cluster \(head.identity.cluster)"
            )
        }
        return head.number == number ? head : nil
    }

    /// Uses a segment's header to detect that the previous segment is missing or has been
    /// truncated.
    private mutating func checkChain(_ head: SegmentHead) {
        guard let previous = sizes.last else { return }
        if previous.number + 1 != head.number {
            report(head.number, 0, "the previous segment, \(head.number - 1), is missing")
            isLost = true
        } else if UInt64(previous.size) != head.previousSize, !isLost {
            report(previous.number, previous.size, "expected size: \(head.previousSize) bytes")
            isLost = true
        }
    }

    private mutating func takeSummary(
        _ records: [LogRecord], _ bytes: RawSpan, _ number: UInt64
    ) throws(Fault) {
        let offset = SegmentHead.byteCount
        guard case .summary(let body)? = records.first, records.count == 1 else {
            throw Fault(offset: offset, problem: "the segment has no summary")
        }
        let summary: LogTable
        do throws(ByteShortage) {
            var reader = ByteReader(offset: Int(body.offset), end: body.end)
            summary = try LogTable(
                summary: bytes, reader: &reader, oldest: sizes.first?.number ?? number)
        } catch {
            throw Fault(offset: offset, problem: "the summary cannot be read")
        }
        if !isLost, table.agrees(with: summary) {
            for (id, range) in summary.ranges { table.ranges[id]?.isDamaged = range.isDamaged }
            return
        }
        if !isLost { report(number, offset, "the summary contradicts earlier segments") }
        table = summary
        positions = [:]
        isLost = false
    }

    // MARK: Records

    private mutating func apply(
        _ record: LogRecord, _ bytes: RawSpan, _ reader: SegmentReader, _ offset: Int
    ) throws(Fault) {
        do throws(LogTable.Contradiction) {
            switch record {
            case .entries(let id, let first, let count, _, let body):
                let kept = table.ranges[id]?.firstKept ?? 0
                try table.apply(record, in: reader.number)
                let added = try reader.positions(bytes, body, count: count)
                let stay = first > kept ? Int(first - kept) : 0
                positions[id, default: []].replaceSubrange(stay..., with: added)
            case .compacted(let id, _):
                let kept = table.ranges[id]?.firstKept ?? 0
                try table.apply(record, in: reader.number)
                let dropped = Int((table.ranges[id]?.firstKept ?? 0) - kept)
                let left = positions[id, default: []].dropFirst(dropped)
                positions[id] = Array(left)
            case .reset(let id, _), .removed(let id, _, _):
                try table.apply(record, in: reader.number)
                positions[id] = nil
            case .vote: try table.apply(record, in: reader.number)
            case .summary: throw .init(problem: "unexpected summary in the middle of a segment")
            }
        } catch {
            throw Fault(offset: offset, problem: error.problem)
        }
    }

    // MARK: The result

    private mutating func markDamaged() {
        let isUnread = isLost && !sizes.isEmpty
        for index in table.ranges.values.indices {
            let range = table.ranges.values[index]
            table.ranges.values[index].isDamaged =
                range.isDamaged || isUnread || range.isMissingEntries
        }
        let incomplete = table.ranges.filter { $0.value.isMissingEntries }.count
        if incomplete > 0, recovery.damage.isEmpty, let first = sizes.first {
            report(first.number, 0, "log entries of \(incomplete) ranges are missing")
        }
    }

    private func entry(at slot: SegmentReader.Position, in segment: [UInt8]) -> LogRecovery.Entry {
        segment.withUnsafeBytes { segment in
            let bytes = UnsafeRawBufferPointer(rebasing: segment[slot.bytes.range])
            let isLarge =
                bytes.count >= largeBytesMin && slot.kind == Raft.EntryKind.command.rawValue
            guard isLarge, let stub = EntryStub(entry: bytes) else {
                return .init(term: slot.term, kind: slot.kind, bytes: Array(bytes))
            }
            var entry = LogRecovery.Entry(term: slot.term, kind: slot.kind, bytes: stub.bytes)
            entry.place = LogPlace(
                segment: slot.segment, offset: Int(slot.bytes.offset), count: bytes.count)
            return entry
        }
    }

    /// Rereads the segments that hold needed entries, and copies those entries.
    private mutating func collect() throws(StoreError) {
        let ids = table.ranges.keys.sorted()
        var ranges: [LogRecovery.Range] = []
        for id in ids {
            guard let range = table.ranges[id] else { continue }
            ranges.append(
                .init(
                    id: id, vote: range.vote, compacted: range.compacted,
                    firstIndex: range.firstKept, entries: [], isDamaged: range.isDamaged))
            ranges[ranges.count - 1].entries.reserveCapacity(positions[id]?.count ?? 0)
        }
        let needed = Set(positions.values.lazy.flatMap { $0.lazy.map(\.segment) })
        for segment in needed.sorted() {
            let bytes = try disk.read(segment)
            for (position, id) in ids.enumerated() {
                let positions = positions[id] ?? []
                while ranges[position].entries.count < positions.count {
                    let slot = positions[ranges[position].entries.count]
                    guard slot.segment == segment else { break }
                    ranges[position].entries.append(entry(at: slot, in: bytes))
                }
            }
        }
        recovery.ranges = ranges
        recovery.removed = table.removed
        recovery.ends = table.ends
    }
}
